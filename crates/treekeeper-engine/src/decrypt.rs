//! Runs the programs of `[decrypt.NAME]`. Plaintext stays in this process's memory, and is never written anywhere.
//!
//! Plans compare plaintext, so encrypting the same content again changes no znode.

use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use treekeeper_model::{SharedBytes, printable};
use treekeeper_process::program::{Output, Program, ProgramError};
use treekeeper_sources::{Decrypt, Destination, EncryptedFiles, Vault};

/// The size limit of the cache, counting ciphertext and plaintext. The cache is cleared when it exceeds the limit.
const KEPT_BYTES_MAX: usize = 256 << 20;

/// The variable with the Vault addresses that sops may contact.
const VAULT_ALLOWLIST: &str = "SOPS_HC_VAULT_ALLOWLIST";

/// One `[decrypt.NAME]` section.
#[derive(Clone, Debug)]
pub struct Decrypter {
    pub run: Vec<String>,
    pub timeout: Duration,
    /// The names of additional environment variables that are passed to the program.
    pub environment: Vec<String>,
    pub output_bytes_max: usize,
    pub destination: Destination,
}

/// The machine's `[decrypt.NAME]` sections and a cache of plaintexts. Clones share the cache.
#[derive(Clone, Default)]
pub struct Decrypters {
    sections: Arc<BTreeMap<String, Decrypter>>,
    kept: Arc<Mutex<PlaintextCache>>,
}

/// The name of a section, and a ciphertext.
type Blob = (String, Vec<u8>);

#[derive(Default)]
struct PlaintextCache {
    plaintexts: HashMap<Blob, SharedBytes>,
    bytes: usize,
}

/// The decryption of one commit's files. A failed decryption is not retried until the next commit is read.
struct CommitDecrypter {
    decrypters: Decrypters,
    failed: HashMap<Blob, String>,
    /// The sections whose program hangs or cannot be started, so that other files would fail too.
    broken: HashMap<String, String>,
}

impl Decrypters {
    /// Returns the decrypters of these sections, with an empty cache.
    pub fn new(sections: BTreeMap<String, Decrypter>) -> Decrypters {
        Decrypters {
            sections: Arc::new(sections),
            ..Decrypters::default()
        }
    }

    /// Returns whether the machine has no section.
    pub fn is_empty(&self) -> bool {
        self.sections.is_empty()
    }

    /// Returns the vault for the files of one commit.
    pub fn vault(&self, rules: &[EncryptedFiles]) -> Vault {
        let attempt = CommitDecrypter {
            decrypters: self.clone(),
            failed: HashMap::new(),
            broken: HashMap::new(),
        };
        Vault::new(attempt, rules)
    }
}

impl fmt::Debug for Decrypters {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_list().entries(self.sections.keys()).finish()
    }
}

impl Decrypt for CommitDecrypter {
    fn destination(&self, with: &str) -> Option<Destination> {
        Some(self.decrypters.sections.get(with)?.destination.clone())
    }

    /// Decrypts a file with the program of the section named `with`. Plaintexts and failures are cached.
    fn decrypt(&mut self, with: &str, ciphertext: &[u8]) -> Result<SharedBytes, String> {
        let section = &self.decrypters.sections[with];
        let blob = (with.to_owned(), ciphertext.to_vec());
        // The lock is held while the program runs, so that two readers of a commit do not both run it.
        let mut kept = self
            .decrypters
            .kept
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(plaintext) = kept.plaintexts.get(&blob) {
            return Ok(plaintext.clone());
        }
        if let Some(why) = self.failed.get(&blob).or(self.broken.get(with)) {
            return Err(why.clone());
        }

        match section.run(ciphertext) {
            Ok(plaintext) => {
                if kept.bytes > KEPT_BYTES_MAX {
                    *kept = PlaintextCache::default();
                }
                kept.bytes += ciphertext.len() + plaintext.len();
                Ok(kept.plaintexts.entry(blob).or_insert(plaintext.into()).clone())
            }
            Err(error) => {
                let program = &section.run[0];
                let why = printable(&format!("{program} {}", error.without_output(program))).into_owned();
                // A program that cannot start or that hangs is not run again for other files.
                match error {
                    ProgramError::NotStarted(_) | ProgramError::TooLong(_) => {
                        self.broken.insert(blob.0, why.clone())
                    }
                    _ => self.failed.insert(blob, why.clone()),
                };
                Err(why)
            }
        }
    }
}

impl Decrypter {
    /// Returns the additional environment variables of the program.
    ///
    /// sops sends the Vault token to the address in the committed file unless its allowlist forbids that
    /// (GHSA-jgf3-f6rg-8x3h). It also finds a token in the home directory, so every program gets a list.
    fn variables(&self) -> BTreeMap<&str, String> {
        let value = |name: &str| std::env::var(name).ok();
        let named = self.environment.iter();
        let mut variables: BTreeMap<_, _> = named
            .filter_map(|name| Some((name.as_str(), value(name)?)))
            .collect();
        let mut lists = [VAULT_ALLOWLIST, "VAULT_ADDR"].into_iter().filter_map(value);
        let allowed = lists.find(|list| !list.is_empty());
        variables.insert(VAULT_ALLOWLIST, allowed.unwrap_or("none".to_owned()));
        variables
    }

    fn run(&self, ciphertext: &[u8]) -> Result<Vec<u8>, ProgramError> {
        let variables = self.variables();
        let variables: Vec<_> = variables
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();
        let program = Program {
            words: &self.run,
            input: ciphertext,
            variables: &variables,
            timeout: self.timeout,
            output: Output::Returned {
                bytes_max: self.output_bytes_max,
            },
        };
        program.run_blocking()
    }
}
