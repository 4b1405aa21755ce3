//! Options of command lines that take a secret: `--password x`, `mysql -px`, `curl -u me:x`.

use std::ops::Range;

use super::{KEY_BYTES_MAX, Scan};

/// Bytes before an option that may name its program.
const COMMAND_BYTES_MAX: usize = 300;

/// Each program's password option, and whether its argument may be a separate word.
const PASSWORD_OPTIONS: [(&str, u8, Argument); 18] = [
    ("7z", b'p', Argument::Attached),
    ("cqlsh", b'p', Argument::Any),
    ("ipmitool", b'P', Argument::Any),
    ("ldap", b'w', Argument::Any),
    ("login", b'p', Argument::Any),
    ("mariadb", b'p', Argument::Attached),
    ("mongo", b'p', Argument::Any),
    ("mosquitto_", b'P', Argument::Any),
    ("mycli", b'p', Argument::Any),
    ("mysql", b'p', Argument::Attached),
    ("rabbitmqadmin", b'p', Argument::Any),
    ("redis-cli", b'a', Argument::Any),
    ("sqlcmd", b'P', Argument::Any),
    ("sshpass", b'p', Argument::Any),
    ("unzip", b'P', Argument::Any),
    ("valkey-cli", b'a', Argument::Any),
    ("xtrabackup", b'p', Argument::Attached),
    ("zip", b'P', Argument::Any),
];

/// Options that take `user:password`.
const LOGINS: [&str; 5] = ["u", "user", "proxy-user", "auth", "U"];

/// How an option of one letter takes its argument.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Argument {
    Attached,
    Any,
}

/// Returns whether a text may hold an option that takes a password though its name doesn't say so.
pub(super) fn may_log_in(text: &[u8]) -> bool {
    memchr::memchr_iter(b'-', text).any(|place| {
        let begins_word = place == 0 || !text[place - 1].is_ascii_alphanumeric();
        // Options of one letter may be written together: `-sSu`.
        let mut letters = text[place + 1..].iter().take(5);
        begins_word && letters.any(|letter| matches!(letter, b'a' | b'p' | b'P' | b'u' | b'U' | b'w'))
    })
}

impl Scan<'_> {
    /// Scans a command-line option, and returns the offset at which to continue.
    pub(super) fn option(&mut self, place: usize) -> usize {
        let dashes = self.bytes[place..]
            .iter()
            .take_while(|byte| **byte == b'-')
            .count();
        let start = place + dashes;
        // A hyphen inside a word begins no option.
        if place > 0 && self.bytes[place - 1].is_ascii_alphanumeric() {
            return start;
        }

        let in_name = |byte: &&u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-' | b'.');
        let rest = self.bytes[start..].iter().take(KEY_BYTES_MAX);
        let end = start + rest.take_while(in_name).count();
        let name = &self.text[start..end];

        // A value is attached in `-px` and `-p'x'`, but the quote in `'-p'` only closes the option.
        let is_quoted = |at: usize| matches!(self.bytes.get(at), Some(b'"' | b'\''));
        let is_attached = name.len() > 1 || (is_quoted(end) && !(place > 0 && is_quoted(place - 1)));
        let value = if name.is_empty() {
            None
        } else if self.looks_secret(name) {
            let argument = self.argument(place, end);
            return argument.and_then(|value| self.add(name, value)).unwrap_or(start);
        } else if dashes == 1 && self.is_password_option(place, name, is_attached) {
            match name.len() {
                1 => self.argument(place, end),
                // The rest of the word, regardless of its characters.
                _ => Some(start + 1..self.end_of_word(start + 1)),
            }
        } else {
            // The option may take `user:password`, as in `curl -u me:x`.
            self.password_of_login(place, name, end)
        };

        let Some(value) = value else { return start };
        let end = value.end;
        self.found.push(value);
        end
    }

    /// Returns whether an option of one letter takes the password of the program that is called before it.
    fn is_password_option(&self, place: usize, name: &str, is_attached: bool) -> bool {
        let letter = name.as_bytes()[0];
        if !PASSWORD_OPTIONS.iter().any(|(_, option, _)| *option == letter) {
            return false;
        }

        let command = &self.bytes[place.saturating_sub(COMMAND_BYTES_MAX)..place];
        // A command may extend over lines that end in a backslash.
        let is_end = |(at, byte): (usize, &u8)| *byte == b'\n' && (at == 0 || command[at - 1] != b'\\');
        let start = command
            .iter()
            .enumerate()
            .rposition(is_end)
            .map_or(0, |end| end + 1);

        let words =
            command[start..].rsplit(|byte| !(byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_')));
        // Search backwards for the program, and stop at ssh or scp: in `sshpass -p x ssh -p 22`, the second
        // `-p` takes no password.
        let mut words = words.take_while(|word| !matches!(*word, b"ssh" | b"scp"));
        words.any(|word| {
            PASSWORD_OPTIONS.iter().any(|(program, option, argument)| {
                *option == letter
                    && word.starts_with(program.as_bytes())
                    && (is_attached || *argument == Argument::Any)
            })
        })
    }

    /// Returns the password in the argument of an option that takes `user:password`.
    fn password_of_login(&self, place: usize, name: &str, end: usize) -> Option<Range<usize>> {
        let is_attached = name.starts_with('u') && self.bytes[place + 1] == b'u';
        // The last of several letters may take an argument: `-sSu me:x`.
        let is_last_letter =
            !self.bytes[place + 1..].starts_with(b"-") && name.len() < 6 && name.ends_with('u');
        let takes_login = LOGINS.contains(&name) || is_last_letter;
        match self.bytes.get(end)? {
            // `--user=me:x`
            b'=' if takes_login => self.password_behind_user(end + 1, None),
            // `-ume:x`
            b':' if is_attached && name.len() > 1 => self.password_behind_user(place + 2, None),
            b':' => None,
            _ if takes_login => {
                let login = self.argument(place, end)?;
                self.password_behind_user(login.start, Some(login.end))
            }
            _ => None,
        }
    }

    /// Returns the password of `user:password`, which begins at `start` and ends at `end` or with the word.
    fn password_behind_user(&self, start: usize, end: Option<usize>) -> Option<Range<usize>> {
        // Find the separator before the end of the word: many options may share one long word.
        let first = &self.bytes[start..self.bytes.len().min(start + KEY_BYTES_MAX)];
        let ends_user =
            |byte: &u8| matches!(byte, b':' | b'%') || (end.is_none() && byte.is_ascii_whitespace());
        let sign = first.iter().position(ends_user)?;
        let password = start + sign + 1;
        if first[sign].is_ascii_whitespace() || self.bytes[password..].starts_with(b"//") {
            return None;
        }
        let end = end.unwrap_or_else(|| self.end_of_word(password));
        // A container's user and group are numbers.
        let is_number = |text: &[u8]| text.iter().all(u8::is_ascii_digit);
        let is_password =
            password < end && !(is_number(&first[..sign]) && is_number(&self.bytes[password..end]));
        is_password.then_some(password..end)
    }

    /// Returns the argument after an option, which may be the next item of a list.
    fn argument(&self, place: usize, end: usize) -> Option<Range<usize>> {
        let is_quote = |byte: &u8| matches!(byte, b'"' | b'\'');
        let skip = |start: usize, is_skipped: &dyn Fn(&u8) -> bool| {
            start
                + self.bytes[start..]
                    .iter()
                    .take_while(|byte| is_skipped(byte))
                    .count()
        };

        // Skip the closing quote of a quoted option, as in `["--password", "x"]`.
        let mut start = end;
        let own_quote = place
            .checked_sub(1)
            .map(|before| self.bytes[before])
            .filter(is_quote);
        if own_quote.is_some() {
            start = skip(start, &|byte| *byte == b'\\');
            start += usize::from(self.bytes.get(start).copied() == own_quote);
        }

        let next = skip(start, &|byte| {
            byte.is_ascii_whitespace() || matches!(byte, b',' | b'\\')
        });
        let gap = &self.bytes[start..next];
        let is_item = gap.contains(&b'\n') && self.bytes[next..].starts_with(b"- ");
        // The command continues on the next line only if this line indicates so.
        if gap.contains(&b'\n') && !is_item && !gap.contains(&b',') && !gap.contains(&b'\\') {
            return None;
        }

        let next = if is_item { next + 2 } else { next };
        match self.bytes.get(next)? {
            // Another option or the end of the list follows, so there is no argument.
            b'-' | b']' | b'}' | b')' => None,
            quote if is_quote(quote) => Some(next + 1..self.end_of_quoted(next + 1, *quote, 0)),
            _ if next > end => Some(next..self.end_of_word(next)),
            _ => None,
        }
    }

    /// Returns where a word of a command or of a list ends.
    fn end_of_word(&self, start: usize) -> usize {
        let rest = &self.bytes[start..];
        let ends = |byte: &u8| byte.is_ascii_whitespace() || matches!(byte, b'"' | b'\'' | b'`');
        start + rest.iter().position(ends).unwrap_or(rest.len())
    }
}
