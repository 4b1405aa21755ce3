//! Substitution of the plaintext of encrypted files into a desired tree.
//!
//! The tree is evaluated with a placeholder for each plaintext, so no diagnostic can quote a plaintext. Placeholders
//! are replaced last, which shows which znodes hold decrypted data, however layers and overlays have moved them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use sha2::{Digest, Sha256};
use treekeeper_model::code::Code;
use treekeeper_model::{
    DesiredTree, Encrypted, Layout, Plaintext, Properties, SharedBytes, SourceFile, Text, Value, ZnodePath,
    decode, encode, hex,
};
use treekeeper_treefile::budget::Budget;
use treekeeper_treefile::{Diagnostic, FileValues, GitFilterOutput, unresolved_conflict};

use super::encrypted_files::Destination;
use super::encrypted_rule::EncryptedFiles;
use super::{DeclaredMount, LayerLimits, Leaves, MountedFile};

/// The prefix of every placeholder.
const MARKER: &str = "treekeeper-encrypted:";
/// The maximum number of errors reported for one commit.
const DIAGNOSTICS_MAX: usize = 100;
/// The cost of a key of an encrypted file, in addition to that of a plain key.
const SECRET_BYTES: u64 = 1_000;

/// The decryption programs of a machine.
pub trait Decrypt {
    /// Returns the destinations that a `[decrypt.NAME]` section allows, if the machine configuration has the section.
    fn destination(&self, with: &str) -> Option<Destination>;

    /// Returns the plaintext.
    ///
    /// # Errors
    /// The reason why decryption failed, safe to print.
    fn decrypt(&mut self, with: &str, ciphertext: &[u8]) -> Result<SharedBytes, String>;
}

/// The encrypted files of one commit, from their placeholders to their plaintext.
pub struct Vault {
    programs: Box<dyn Decrypt>,
    /// The `[[encrypted]]` sections, whose directories are relative to the same base as the files that are sealed next.
    pub rules: Arc<[EncryptedFiles]>,
    secrets: Secrets,
    /// The `leaves` mounts that could not be decrypted.
    closed: Vec<(ZnodePath, Encrypted)>,
    wrong: Vec<Diagnostic>,
}

/// The encrypted files and keys, by placeholder.
pub(super) type Secrets = HashMap<Arc<[u8]>, Arc<Secret>>;

/// An encrypted file, or a key of one.
pub(super) struct Secret {
    file: String,
    rule: EncryptedFiles,
    data: SharedBytes,
    /// Whether `data` is plaintext already: the text of a leaf.
    is_plain: bool,
}

/// Returns whether data may hold a placeholder.
pub(super) fn has_placeholder(data: &[u8]) -> bool {
    memchr::memmem::find(data, MARKER.as_bytes()).is_some()
}

fn placeholder(parts: &[&[u8]]) -> Vec<u8> {
    let digest = parts.iter().fold(Sha256::new(), |hasher, part| {
        hasher.chain_update(Sha256::digest(part))
    });
    format!("{MARKER}{}", hex(&digest.finalize())).into_bytes()
}

/// A machine without decryption programs.
impl Decrypt for () {
    fn destination(&self, _: &str) -> Option<Destination> {
        None
    }

    fn decrypt(&mut self, _: &str, _: &[u8]) -> Result<SharedBytes, String> {
        unreachable!("only a section that the machine has is run")
    }
}

impl Default for Vault {
    /// Returns a vault that treats no file as encrypted.
    fn default() -> Vault {
        Vault::new((), &[])
    }
}

impl Vault {
    /// Returns a vault without files.
    pub fn new(programs: impl Decrypt + 'static, rules: &[EncryptedFiles]) -> Vault {
        Vault {
            rules: rules.into(),
            programs: Box::new(programs),
            secrets: HashMap::new(),
            closed: Vec::new(),
            wrong: Vec::new(),
        }
    }

    /// Stores a secret, and returns its placeholder.
    fn seal(&mut self, placeholder: Vec<u8>, secret: Secret) -> SharedBytes {
        self.secrets.insert(placeholder[..].into(), Arc::new(secret));
        placeholder.into()
    }

    fn seal_file(&mut self, rule: &EncryptedFiles, file: &str, data: &mut SharedBytes) {
        let secret = Secret {
            file: file.to_owned(),
            rule: rule.clone(),
            data: data.clone(),
            is_plain: false,
        };
        *data = self.seal(
            placeholder(&[rule.with.as_bytes(), file.as_bytes(), data]),
            secret,
        );
    }

    /// Replaces the encrypted files that property values refer to with placeholders.
    pub fn replace_encrypted_values(&mut self, values: &mut FileValues) {
        let rules = &Arc::clone(&self.rules);
        let FileValues::Read(files) = values else { return };
        for (file, data) in files {
            if let (Some(rule), Ok(data)) = (EncryptedFiles::of(rules, file), data) {
                self.seal_file(rule, file, data);
            }
        }
    }

    /// Replaces the encrypted files of a mount with placeholders, and drops the suffix from their names.
    ///
    /// # Errors
    /// Names that are empty or taken without the suffix, and files with a merge conflict.
    pub fn seal_mount(
        &mut self,
        declared: &mut DeclaredMount,
        files: &mut [MountedFile],
        limits: &LayerLimits,
        budget: &Budget,
    ) -> Result<(), Vec<Diagnostic>> {
        if self.rules.is_empty() {
            return Ok(());
        }

        let rules = &Arc::clone(&self.rules);
        let mut names: Option<BTreeSet<String>> = None;
        for place in 0..files.len() {
            let file = declared.mount.file_of(&files[place].path);
            let Some(rule) = EncryptedFiles::of(rules, &file) else {
                continue;
            };

            // No key is needed to see that these cannot be decrypted.
            let data = &files[place].data;
            if GitFilterOutput::of(data).is_some_and(|it| it.code == Code::LFS_POINTER) {
                // Leave the pointer in place, so that mounting it reports the error.
                continue;
            }
            if unresolved_conflict(data).is_some() {
                let message = format!("{file} contains an unresolved merge conflict");
                return Err(vec![
                    rule.fault(&message, "merge the plaintexts, and encrypt the result"),
                ]);
            }

            // The keys of a `leaves` file determine its znodes, so it must be decrypted now.
            if declared.mount.layout == Layout::Leaves {
                declared.decrypted =
                    Some(self.seal_leaves(rule, declared, &files[place].data, limits, budget));
                // The error about the plaintext does not say why it failed.
                declared.spend(0, budget)?;
                continue;
            }

            let names = names.get_or_insert_with(|| files.iter().map(|it| it.path.clone()).collect());
            let MountedFile { path, data } = &mut files[place];
            let plain = rule.plain_name(path).to_owned();
            let below = format!("{plain}/");
            let is_directory = names
                .range(below.clone()..)
                .next()
                .is_some_and(|it| it.starts_with(&below));
            let is_nameless = ["", ".", ".."].contains(&plain.rsplit('/').next().unwrap_or_default());
            if plain != *path && (is_nameless || is_directory || !names.insert(plain.clone())) {
                let message =
                    format!("removing the suffix from {file} leaves a name that is empty or already in use");
                return Err(vec![
                    rule.fault(&message, "rename or delete this file or the conflicting entry"),
                ]);
            }

            *path = plain;
            self.seal_file(rule, &file, data);
        }
        Ok(())
    }

    /// Returns the path that a file has in its mount.
    pub(super) fn plain_path<'p>(&self, declared: &DeclaredMount, path: &'p str) -> &'p str {
        let rule = EncryptedFiles::of(&self.rules, &declared.mount.file_of(path));
        rule.map_or(path, |rule| rule.plain_name(path))
    }

    /// Adds the secrets of an earlier commit, except those of these files.
    pub(super) fn recall(&mut self, mut earlier: Secrets, changed: &BTreeSet<&str>) {
        earlier.retain(|_, secret| !changed.contains(secret.file.trim_start_matches("./")));
        earlier.extend(std::mem::take(&mut self.secrets));
        self.secrets = earlier;
    }

    /// Returns the keys of an encrypted file, each with a placeholder; none if it cannot be read.
    fn seal_leaves(
        &mut self,
        rule: &EncryptedFiles,
        declared: &DeclaredMount,
        data: &[u8],
        limits: &LayerLimits,
        budget: &Budget,
    ) -> Leaves {
        let file = &declared.mount.from;
        let at = &declared.mount.at;
        let sealed = placeholder(&[rule.with.as_bytes(), file.as_bytes(), data]);
        let plaintext = match self.programs.destination(&rule.with) {
            Some(destination) => self
                .programs
                .decrypt(&rule.with, data)
                .map(|plaintext| (destination, plaintext)),
            None => Err(rule.unknown()),
        };

        let mut found = Vec::new();
        let mut misreadings = Vec::new();
        match plaintext.map(|(destination, plaintext)| {
            rule.checked_leaves(declared, &plaintext, &destination, limits, budget)
        }) {
            Ok(Ok(read)) => (found, misreadings) = read,
            // The file was decrypted, but its content is invalid or not allowed at these znodes.
            Ok(Err(diagnostic)) => self.wrong.push(*diagnostic),
            // The file cannot be decrypted here, so record that the znodes below the mount are unknown.
            Err(reason) => {
                let encrypted = Encrypted {
                    file: file.clone(),
                    with: rule.with.clone(),
                    sealed: sealed.clone().into(),
                    plaintext: Plaintext::MissingBelow(reason),
                };
                self.closed.push((at.clone(), encrypted));
            }
        }

        // A secret takes several times the memory of a plain key. The caller reports an exceeded budget.
        let _ = budget.spend(SECRET_BYTES * found.len() as u64);
        for leaf in &mut found {
            let secret = Secret {
                file: file.clone(),
                rule: rule.clone(),
                data: leaf.text.as_bytes().into(),
                is_plain: true,
            };
            // Two mounts of one file may have other profiles, and so other values for a key.
            let text = self.seal(
                placeholder(&[&sealed, leaf.znode(at).as_str().as_bytes()]),
                secret,
            );
            leaf.text = String::from_utf8_lossy(&text).into_owned();
            leaf.at = 0..0;
        }

        Leaves {
            has_other_profiles: false,
            // The source and the spans are empty, so that no diagnostic can quote the plaintext.
            source: Arc::new(SourceFile {
                name: file.clone(),
                bytes: Vec::new(),
            }),
            leaves: found,
            warnings: Vec::new(),
            misreadings,
        }
    }

    /// Returns the tree with the plaintext in place of each placeholder, as far as it can be decrypted.
    ///
    /// # Errors
    /// Plaintext that the machine configuration does not allow at its znode, or that is not valid as the znode's data.
    pub fn open(self, desired: DesiredTree, limits: &LayerLimits) -> Result<DesiredTree, Vec<Diagnostic>> {
        let tree = &desired.tree;
        let mut sealed = Vec::new();
        if !self.secrets.is_empty() {
            let marked = tree.walk().filter(|id| has_placeholder(&tree.content(*id).data));
            sealed.extend(marked.map(|id| (tree.path(id), tree.content(id).data.clone())));
        }
        Ok(self.open_at(desired, sealed, limits)?.0)
    }

    /// Replaces placeholders with plaintext in the znodes of `sealed`, which lists their data with the
    /// placeholders. The tree may have their plaintext already.
    /// Also returns the secrets, for reuse with the next commit.
    pub(super) fn open_at(
        mut self,
        mut desired: DesiredTree,
        sealed: impl IntoIterator<Item = (ZnodePath, SharedBytes)>,
        limits: &LayerLimits,
    ) -> Result<(DesiredTree, Secrets), Vec<Diagnostic>> {
        let mut encrypted = BTreeMap::new();
        for (path, sealed) in sealed {
            let opened = self.open_znode(&path, &sealed, limits).unwrap_or_else(|wrong| {
                self.wrong.push(*wrong);
                None
            });
            let (data, origin) = opened.unzip();
            let tree = &mut desired.tree;
            let data = data.unwrap_or(sealed);
            if let Some(id) = tree.find(&path).filter(|id| tree.content(*id).data != data) {
                tree.content_mut(id).data = data;
            }
            if let Some(origin) = origin {
                encrypted.insert(path, origin);
            }
        }

        // Add the `leaves` mounts that could not be decrypted.
        encrypted.extend(self.closed);
        self.wrong.truncate(DIAGNOSTICS_MAX);
        desired.encrypted = Arc::new(encrypted);
        if self.wrong.is_empty() {
            Ok((desired, self.secrets))
        } else {
            Err(self.wrong)
        }
    }

    /// Returns the data of a znode and their origin; `None` if the data only resemble a placeholder.
    fn open_znode(
        &mut self,
        path: &ZnodePath,
        sealed: &SharedBytes,
        limits: &LayerLimits,
    ) -> Result<Option<(SharedBytes, Encrypted)>, Box<Diagnostic>> {
        // A placeholder is either the whole data of the znode, or the value of a property.
        let mut origin = None;
        let (data, last) = if let Some(secret) = self.secrets.get(&sealed[..]).cloned() {
            (self.reveal(&secret, path, sealed, &mut origin)?, Some(secret))
        } else {
            let mut entries = decode(sealed).into_properties().into_entries();
            let mut last = None;
            for (_, value) in &mut entries {
                let Value::String(text) = value else { continue };
                let Some(secret) = self.secrets.get(text.as_bytes()).cloned() else {
                    continue;
                };
                let plain = self
                    .reveal(&secret, path, sealed, &mut origin)?
                    .unwrap_or_default();
                *text = Text::from(std::str::from_utf8(&plain).map_err(|_| {
                    let message = format!("the plaintext of {} is not UTF-8", secret.file);
                    secret.rule.fault(
                        &message,
                        "binary data is allowed only in `string_value`, as the znode's only property",
                    )
                })?);
                last = Some(secret);
            }
            (
                encode(&Properties::from_entries(entries))
                    .ok()
                    .map(SharedBytes::from),
                last,
            )
        };

        let Some(origin) = origin else {
            return Ok(None);
        };
        let Some(secret) = last else {
            return Ok(None);
        };
        // If any plaintext is unavailable, the znode keeps its placeholders, and `origin` has the reason.
        if origin.plaintext.fault().is_some() {
            return Ok(Some((sealed.clone(), origin)));
        }

        // The earlier check of the size saw only the placeholders.
        let data = data
            .filter(|data| data.len() <= limits.node_data_bytes)
            .ok_or_else(|| {
                let file = &secret.file;
                let allowed = limits.node_data_bytes;
                let message =
                    format!("after {file} is decrypted, {path} exceeds the limit of {allowed} bytes");
                secret.rule.fault(&message, "make the value smaller")
            })?;
        Ok(Some((data, origin)))
    }

    /// Returns one plaintext of a znode, if it is available; `origin` becomes the strictest of all.
    fn reveal(
        &mut self,
        secret: &Secret,
        path: &ZnodePath,
        sealed: &SharedBytes,
        origin: &mut Option<Encrypted>,
    ) -> Result<Option<SharedBytes>, Box<Diagnostic>> {
        let rule = &secret.rule;
        // `with` names the decryption program, whose destination lists the znodes that may hold its output.
        let found = match self.programs.destination(&rule.with) {
            None => Err(rule.unknown()),
            Some(allowed) if !allowed.paths.iter().any(|glob| glob.matches(path)) => {
                return Err(Box::new(rule.not_allowed(&secret.file, path.as_str())));
            }
            // A value of a `leaves` file was already decrypted with its file.
            Some(allowed) if secret.is_plain => Ok((secret.data.clone(), allowed)),
            Some(allowed) => self
                .programs
                .decrypt(&rule.with, &secret.data)
                .map(|it| (it, allowed)),
        };

        let (data, plaintext) = match found {
            Ok((
                data,
                Destination {
                    allows_world_readable,
                    ..
                },
            )) => (
                Some(data),
                Plaintext::Present {
                    allows_world_readable,
                },
            ),
            Err(reason) => (None, Plaintext::Missing(reason)),
        };

        // A znode may hold several secrets, but records only one origin. Missing plaintext ranks highest,
        // followed by plaintext that must not be world-readable.
        let strictness = |plaintext: &Plaintext| match plaintext {
            Plaintext::Present {
                allows_world_readable,
            } => u8::from(!allows_world_readable),
            _ => 2,
        };
        if origin
            .as_ref()
            .is_none_or(|it| strictness(&it.plaintext) < strictness(&plaintext))
        {
            *origin = Some(Encrypted {
                file: secret.file.clone(),
                with: rule.with.clone(),
                sealed: sealed.clone(),
                plaintext,
            });
        }
        Ok(data)
    }
}
