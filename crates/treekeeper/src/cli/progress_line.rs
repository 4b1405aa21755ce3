//! Shows the progress of a long operation to an interactive user.
//!
//! The progress line appears only on a terminal, on standard error, after two seconds. It is cleared before any other
//! output.

use std::io::IsTerminal;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use treekeeper_engine::{Update, Updates, updates};
use treekeeper_process::progress::{Amount, Work};
use treekeeper_sync::operation::Event;

use super::log_format;

/// Shorter operations show no progress.
const SHOWN_AFTER: Duration = Duration::from_secs(2);

/// Awaits `work`, passes its events to `print_event`, and shows progress if it takes long.
pub async fn shown<T>(
    quiet: bool,
    print_event: &mut dyn FnMut(&Event),
    work: impl AsyncFnOnce(Updates) -> T,
) -> T {
    let (updates, mut stream) = updates();
    let mut line = Line::new(quiet);
    let done = {
        let working = work(updates);
        tokio::pin!(working);
        loop {
            tokio::select! {
                biased;
                Some(update) = stream.next() => line.show(update, print_event),
                done = &mut working => break done,
            }
        }
    };
    while let Some(update) = stream.take() {
        line.show(update, print_event);
    }
    line.bar.finish_and_clear();
    done
}

/// The progress line in the terminal.
struct Line {
    bar: ProgressBar,
    /// Whether the line is visible.
    is_seen: bool,
    begin: Instant,
    work: Work,
}

impl Line {
    fn new(quiet: bool) -> Line {
        Line {
            bar: ProgressBar::with_draw_target(None, ProgressDrawTarget::hidden()),
            is_seen: !quiet && log_format::chosen().is_none() && std::io::stderr().is_terminal(),
            begin: Instant::now(),
            work: Work::default(),
        }
    }

    fn show(&mut self, update: Update, print_event: &mut dyn FnMut(&Event)) {
        match update {
            Update::Event(event) => self.bar.suspend(|| print_event(&event)),
            Update::Working(..) if !self.is_seen => {}
            Update::Working(work, done) => self.advance(work, done),
        }
    }

    fn advance(&mut self, work: Work, done: usize) {
        if work != self.work {
            self.work = work;
            restart(&self.bar, &work);
        }
        self.bar.set_position(done as u64);
        if self.begin.elapsed() >= SHOWN_AFTER && self.bar.is_hidden() {
            self.bar.set_draw_target(ProgressDrawTarget::stderr());
        }
    }
}

/// Resets the line for other work, which starts now.
fn restart(bar: &ProgressBar, work: &Work) {
    bar.reset();
    bar.set_style(style(work));
    bar.set_message(work.name);
    match work.amount {
        Amount::Known(total) => bar.set_length(total as u64),
        Amount::Unknown | Amount::Uncounted => bar.unset_length(),
    }
}

/// Returns the style for `work`. The time estimate is based on the speed so far, and covers only this work, because
/// later work is unknown.
fn style(work: &Work) -> ProgressStyle {
    let template = match (work.name, work.amount) {
        ("", _) => "",
        (_, Amount::Uncounted) => "{msg} for {elapsed}",
        (_, Amount::Unknown) => "{msg}: {human_pos} in {elapsed}",
        (_, Amount::Known(_)) => "{msg}: {human_pos} of {human_len} ({percent}%), about {eta} left",
    };
    ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar())
}

#[cfg(test)]
mod tests {
    use std::io;
    use std::sync::{Arc, Mutex};

    use indicatif::TermLike;
    use treekeeper_process::progress::Progress;

    use super::*;

    /// A terminal of one line.
    #[derive(Clone, Debug, Default)]
    struct Terminal(Arc<Mutex<String>>);

    impl Terminal {
        fn text(&self) -> String {
            self.0.lock().unwrap().trim_end().to_owned()
        }
    }

    impl TermLike for Terminal {
        fn width(&self) -> u16 {
            100
        }

        fn move_cursor_up(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_down(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_right(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn move_cursor_left(&self, _: usize) -> io::Result<()> {
            Ok(())
        }

        fn write_line(&self, text: &str) -> io::Result<()> {
            self.write_str(text)
        }

        fn write_str(&self, text: &str) -> io::Result<()> {
            self.0.lock().unwrap().push_str(text);
            Ok(())
        }

        fn clear_line(&self) -> io::Result<()> {
            self.0.lock().unwrap().clear();
            Ok(())
        }

        fn flush(&self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn progress_line_shows_the_task_completed_amount_and_time_remaining() {
        let terminal = Terminal::default();
        let target = ProgressDrawTarget::term_like(Box::new(terminal.clone()));
        let bar = ProgressBar::with_draw_target(None, target);
        let progress = Progress::default();
        let show = || {
            let (work, done) = progress.now();
            restart(&bar, &work);
            bar.set_position(done as u64);
            bar.force_draw();
            terminal.text()
        };
        progress.begin("applying changes", Amount::Known(1_000_000));
        progress.advance(250_000);
        let line = show();
        let (start, rest) = line.split_once("about ").expect("an estimate");
        assert_eq!(start, "applying changes: 250,000 of 1,000,000 (25%), ");
        assert!(rest.ends_with(" left"), "{rest}");
        progress.begin("reading znodes", Amount::Unknown);
        progress.advance(12_345);
        assert!(show().starts_with("reading znodes: 12,345 in "));
        progress.begin("waiting for the lock", Amount::Uncounted);
        assert!(show().starts_with("waiting for the lock for "));
        bar.finish_and_clear();
        assert_eq!(terminal.text(), "");
    }
}
