//! The log of the commands' output, bounded in size.
//!
//! It is a file and not a pipe, because a process that a command leaves running may print after the agent has ended. It is
//! never renamed, so that such a process cannot write to a file that nobody trims.

use std::fs::{File, Permissions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use treekeeper_config::private_file::replace_with_mode;
use treekeeper_process::system::punch_hole;
use treekeeper_secrets::SecretNames;

/// The file's name in the run directory.
pub(crate) const OUTPUT: &str = "output.log";
/// The log's permissions are restricted because commands may print passwords.
const MODE: u32 = 0o640;
/// How much of the end of the log is kept.
const KEPT_BYTES: u64 = 1 << 20;
/// How much of the end of the log is reported after a failure.
const TAIL_BYTES: usize = 4 * 1024;
/// How often the log is trimmed between commands.
const TRIM_PAUSE: Duration = Duration::from_secs(1);

/// The log, opened for one command.
pub(crate) struct Output {
    file: File,
    /// Where this command's part begins.
    begin: u64,
}

impl Output {
    /// Opens the log; if it has grown, its end moves to `output.log.1`.
    pub fn open(directory: &Path) -> io::Result<Output> {
        let mut options = File::options();
        let file = options
            .create(true)
            .read(true)
            .append(true)
            .mode(MODE)
            .open(directory.join(OUTPUT))?;
        let mut output = Output { file, begin: 0 };
        if output.bytes() > KEPT_BYTES {
            replace_with_mode(&directory.join(format!("{OUTPUT}.1")), &output.end(), MODE)?;
            output.file.set_len(0)?;
        }
        output.begin = output.bytes();
        Ok(output)
    }

    /// Returns standard output and standard error for a command.
    pub fn handles(&self) -> io::Result<[File; 2]> {
        Ok([self.file.try_clone()?, self.file.try_clone()?])
    }

    fn bytes(&self) -> u64 {
        self.file.metadata().map_or(0, |file| file.len())
    }

    /// Frees the disk space of all but the end of the log: the file keeps its length, and the freed part reads as
    /// zeros.
    pub fn trim(&self) {
        let excess = self.bytes().saturating_sub(KEPT_BYTES);
        if excess > 0 && punch_hole(&self.file, excess).is_err() && excess > KEPT_BYTES {
            // The file system does not support holes.
            let _ = self.file.set_len(0);
        }
    }

    /// Replaces a trimmed log by its last lines, so that it reads as text again.
    pub fn compact(mut self) {
        self.begin = 0;
        if self.bytes() > KEPT_BYTES {
            let end = self.end();
            let _ = self.file.set_len(0).and_then(|()| self.file.write_all(&end));
        }
    }

    /// Returns the complete lines that remain of this command's output.
    fn end(&self) -> Vec<u8> {
        let mut file = &self.file;
        let mut bytes = Vec::new();
        let length = self.bytes();
        let begin = if self.begin <= length { self.begin } else { 0 };
        let from = length.saturating_sub(KEPT_BYTES).max(begin);
        if file.seek(SeekFrom::Start(from)).is_ok() {
            let _ = file.take(KEPT_BYTES).read_to_end(&mut bytes);
        }
        if from > begin {
            // Drop a partial first line: without its beginning, a secret in it cannot be recognized.
            let end = bytes.iter().position(|byte| *byte == b'\n');
            bytes.drain(..end.map_or(bytes.len(), |end| end + 1));
        }
        bytes
    }

    /// Returns the end of this command's output, masked before it is truncated.
    pub fn tail(&self, secret_names: &SecretNames) -> String {
        let end = self.end();
        let end = String::from_utf8_lossy(&end);
        let masked = secret_names.mask(&end);
        let masked = masked.trim_end();
        let from = (masked.len().saturating_sub(TAIL_BYTES)..).find(|at| masked.is_char_boundary(*at));
        masked[from.unwrap_or_default()..].to_owned()
    }
}

/// Restricts the permissions of logs from an earlier release, then keeps trimming the output of leftover processes;
/// never returns.
pub(crate) async fn keep_bounded(directory: PathBuf) {
    let path = directory.join(OUTPUT);
    for path in [&path, &directory.join(format!("{OUTPUT}.1"))] {
        if let Ok(found) = path.metadata() {
            let _ = std::fs::set_permissions(path, Permissions::from_mode(found.permissions().mode() & MODE));
        }
    }
    loop {
        if path.metadata().is_ok_and(|found| found.len() > KEPT_BYTES)
            && let Ok(file) = File::options().append(true).open(&path)
        {
            Output { file, begin: 0 }.trim();
        }
        tokio::time::sleep(TRIM_PAUSE).await;
    }
}
