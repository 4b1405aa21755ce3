//! Reads tree files on all processors while git is still printing them: a chunk is parsed and encoded as soon
//! as it arrives.
//!
//! What a chunk means is decided in the core; here are only the threads. No result counts until git has ended
//! successfully and every file's hash matches its id.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, SyncSender};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

use treekeeper_core::layer::{Chunk, ChunkedFile, Evaluated, Rules, join_chunks, may_be_chunked, read_chunk};
use treekeeper_core::treefile::{CHUNK_BYTES, Cutter};

use crate::git::FileSink;
use crate::progress::{Amount, Progress};
use crate::zk::ExpectedChildren;

/// The most threads that read chunks.
const THREADS_MAX: usize = 8;
/// Chunks that wait for a thread; with more, git is blocked.
const WAITING_MAX: usize = 16;

/// A chunk to read.
struct Job {
    file: usize,
    place: usize,
    /// The size of the complete file.
    file_bytes: usize,
    text: Vec<u8>,
}

/// Chunks that were read, each with its file and its position in the file.
type Read = Vec<(usize, usize, Chunk)>;

impl Job {
    /// Returns what the chunk desires, with its place; `None` if only the complete files can show what is wrong.
    fn read(&self, rules: &Rules, expected: &ExpectedChildren) -> Option<(usize, usize, Chunk)> {
        let chunk = read_chunk(&self.text, self.file_bytes, rules)?;
        expected.add(chunk.tree());
        Some((self.file, self.place, chunk))
    }
}

/// The threads, and the file being received.
pub struct ChunkReader {
    rules: Arc<Rules>,
    progress: Arc<Progress>,
    expected: Arc<ExpectedChildren>,
    threads: usize,
    sizes: Vec<usize>,
    /// The first chunk, until there is another: a single one is read where it is.
    first: Option<Job>,
    jobs: Option<SyncSender<Job>>,
    workers: Vec<JoinHandle<Read>>,
    /// Set when only the complete files can show what is wrong.
    gave_up: Arc<AtomicBool>,
    file: usize,
    place: usize,
    rest: Vec<u8>,
    cutter: Cutter,
}

impl ChunkReader {
    /// Returns an idle reader, which adds what it reads to `expected`.
    pub fn new(rules: Arc<Rules>, progress: Arc<Progress>, expected: Arc<ExpectedChildren>) -> ChunkReader {
        let threads = thread::available_parallelism().map_or(1, |count| count.get().min(THREADS_MAX));
        ChunkReader {
            rules,
            progress,
            expected,
            threads,
            sizes: Vec::new(),
            first: None,
            jobs: None,
            workers: Vec::new(),
            gave_up: Arc::default(),
            file: 0,
            place: 0,
            rest: Vec::new(),
            cutter: Cutter::default(),
        }
    }

    /// Returns what the files desire together; `None` if the complete files are needed for that.
    pub fn finish(mut self) -> Option<Evaluated> {
        self.end_file();
        let read = self.stop();
        if self.has_given_up() {
            return None;
        }
        let mut chunks = vec![Vec::new(); self.sizes.len()];
        for (file, _, chunk) in read {
            chunks[file].push(chunk);
        }
        let files = self.sizes.into_iter().zip(chunks);
        let files: Vec<_> = files
            .map(|(bytes, chunks)| ChunkedFile { bytes, chunks })
            .collect();
        join_chunks(&files, &self.rules)
    }

    fn has_given_up(&self) -> bool {
        self.gave_up.load(Ordering::Relaxed)
    }

    fn start(&mut self) -> SyncSender<Job> {
        let (jobs, waiting) = mpsc::sync_channel(WAITING_MAX);
        let waiting = Arc::new(Mutex::new(waiting));
        let spawn = |_| {
            let (waiting, rules) = (Arc::clone(&waiting), Arc::clone(&self.rules));
            let (gave_up, expected) = (Arc::clone(&self.gave_up), Arc::clone(&self.expected));
            thread::spawn(move || work(&waiting, &rules, &gave_up, &expected))
        };
        self.workers = (0..self.threads).map(spawn).collect();
        jobs
    }

    /// Ends the threads and returns what they have read, in the order of the files.
    fn stop(&mut self) -> Read {
        self.jobs = None;
        let mut read = Vec::new();
        if let Some(job) = self.first.take() {
            match job.read(&self.rules, &self.expected) {
                Some(chunk) => read.push(chunk),
                None => self.gave_up.store(true, Ordering::Relaxed),
            }
        }
        for worker in self.workers.drain(..) {
            match worker.join() {
                Ok(chunks) => read.extend(chunks),
                Err(panic) => std::panic::resume_unwind(panic),
            }
        }
        read.sort_unstable_by_key(|(file, place, _)| (*file, *place));
        read
    }

    fn send(&mut self, text: Vec<u8>) {
        let job = Job {
            file: self.file,
            place: self.place,
            file_bytes: self.sizes.get(self.file).copied().unwrap_or(0),
            text,
        };
        self.place += 1;
        if self.jobs.is_none() && self.first.is_none() {
            self.first = Some(job);
            return;
        }
        let jobs = self.jobs.take().unwrap_or_else(|| self.start());
        let mut waiting = self.first.take().into_iter().chain([job]);
        if waiting.any(|job| jobs.send(job).is_err()) {
            self.gave_up.store(true, Ordering::Relaxed);
        }
        self.jobs = Some(jobs);
    }

    fn end_file(&mut self) {
        let rest = std::mem::take(&mut self.rest);
        if !rest.is_empty() && !self.has_given_up() {
            self.send(rest);
        }
        self.place = 0;
        self.cutter = Cutter::default();
    }
}

impl FileSink for ChunkReader {
    fn begin(&mut self, files: &[(&str, usize)]) -> bool {
        self.first = None;
        self.stop();
        self.sizes = files.iter().map(|(_, bytes)| *bytes).collect();
        self.rest.clear();
        (self.file, self.place, self.cutter) = (0, 0, Cutter::default());
        self.progress.begin(
            "reading tree files (bytes)",
            Amount::Known(self.sizes.iter().sum()),
        );
        let all = files
            .iter()
            .all(|(name, bytes)| may_be_chunked(name, *bytes, &self.rules));
        self.gave_up = Arc::new(AtomicBool::new(!all));
        all
    }

    fn take(&mut self, file: usize, bytes: &[u8]) {
        self.progress.advance(bytes.len());
        if file != self.file {
            self.end_file();
            self.file = file;
        }
        if self.has_given_up() {
            return self.rest.clear();
        }
        let mut bytes = bytes;
        while !bytes.is_empty() {
            // Take no more than the next cut needs: bytes after a cut are copied.
            let missing = self.cutter.wanted().saturating_sub(self.rest.len());
            let (now, later) = bytes.split_at(missing.min(bytes.len()));
            self.rest.reserve(missing.min(CHUNK_BYTES));
            self.rest.extend_from_slice(now);
            bytes = later;
            while self.rest.len() >= self.cutter.wanted() {
                if let Some(length) = self.cutter.cut(&self.rest) {
                    let after = self.rest.split_off(length);
                    let chunk = std::mem::replace(&mut self.rest, after);
                    self.send(chunk);
                }
            }
        }
    }
}

/// Reads chunks until the channel is closed.
fn work(
    waiting: &Mutex<Receiver<Job>>,
    rules: &Rules,
    gave_up: &AtomicBool,
    expected: &ExpectedChildren,
) -> Read {
    let mut read = Vec::new();
    loop {
        // No thread panics while holding the lock.
        let job = waiting.lock().unwrap_or_else(PoisonError::into_inner).recv();
        let Ok(job) = job else { return read };
        if gave_up.load(Ordering::Relaxed) {
            continue;
        }
        match job.read(rules, expected) {
            Some(chunk) => read.push(chunk),
            None => gave_up.store(true, Ordering::Relaxed),
        }
    }
}

#[cfg(test)]
mod tests {
    use treekeeper_core::layer;
    use treekeeper_core::model::DesiredTree;
    use treekeeper_core::treefile::SourceFile;

    use super::*;

    /// Returns every node with its data.
    fn reported(desired: &DesiredTree) -> Vec<String> {
        let tree = &desired.tree;
        let node = |id| format!("{} {:?}", tree.path(id), tree.content(id).data);
        tree.walk().map(node).collect()
    }

    fn read(files: &[(&str, &str)], portion: usize) -> Option<Evaluated> {
        let mut reader = ChunkReader::new(Arc::default(), Arc::default(), Arc::default());
        let sizes: Vec<_> = files.iter().map(|(name, text)| (*name, text.len())).collect();
        // Simulates a damaged mirror: what came before the second `begin` does not count.
        if reader.begin(&sizes) {
            reader.take(0, b"/stale\n");
        }
        if reader.begin(&sizes) {
            for (file, (_, text)) in files.iter().enumerate() {
                text.as_bytes()
                    .chunks(portion)
                    .for_each(|bytes| reader.take(file, bytes));
            }
        }
        reader.finish()
    }

    #[test]
    fn chunks_are_together_what_the_files_are() {
        let node = |number: usize| {
            format!(
                "/n{}\n  x = {number}\n  /below\n    y = 'z'\n",
                number * 7 % 30_000
            )
        };
        let text: String = (0..30_000).map(node).collect();
        let files = [("a.zk", text.as_str()), ("b.zk", ""), ("c.zk", "/other\n")];
        let source = |(name, text): &(&str, &str)| {
            Arc::new(SourceFile {
                name: (*name).to_owned(),
                bytes: text.as_bytes().to_vec(),
            })
        };
        let sources: Vec<_> = files.iter().map(source).collect();
        let (whole, diagnostics) = layer::read(&sources, &Rules::default());
        assert!(diagnostics.is_empty());
        let whole = whole.expect("the files are good");
        for portion in [999, 100_000] {
            let Evaluated { desired, .. } = read(&files, portion).expect("the files are good");
            assert_eq!(reported(&desired), reported(&whole));
            assert_eq!(desired.roots, whole.roots);
        }
    }

    #[test]
    fn what_only_the_whole_files_can_show_is_left_to_them() {
        let long = "/n\n".repeat(100_000);
        for (files, why) in [
            ([("a.zk", "/a\n"), ("b.zkx", "/a\n")], "an overlay"),
            ([("a.zk", "/a\n"), ("b.zk", "/a\n")], "one node in two files"),
            ([("a.zk", "/a\n"), ("b.zk", "/a/b\n")], "a path into another file"),
            ([("a.zk", "/a\n"), ("b.zk", "x = 1\n")], "an error"),
            ([("a.zk", "/a\n"), ("b.zk", &long)], "one node in two pieces"),
        ] {
            assert!(read(&files, 1_000).is_none(), "{why}");
        }
    }
}
