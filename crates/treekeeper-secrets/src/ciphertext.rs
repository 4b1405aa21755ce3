//! Recognizes files that sops, age and Ansible Vault have encrypted.

use std::sync::LazyLock;

use memchr::memmem::Finder;
use strum::Display;

/// The program that encrypted some data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Display)]
pub enum Ciphertext {
    #[strum(to_string = "sops")]
    Sops,
    #[strum(to_string = "age")]
    Age,
    #[strum(to_string = "Ansible Vault")]
    AnsibleVault,
}

/// Markers that occur only in encrypted data. sops encrypts each value, and lists its age recipients with age's armor.
const MARKS: [(&str, Ciphertext); 4] = [
    ("ENC[AES256_GCM,data:", Ciphertext::Sops),
    ("age-encryption.org/v1\n-> ", Ciphertext::Age),
    ("-----BEGIN AGE ENCRYPTED FILE-----", Ciphertext::Age),
    ("$ANSIBLE_VAULT;1.", Ciphertext::AnsibleVault),
];

/// Preparing a search costs more than searching a small file.
static FINDERS: LazyLock<[(Finder<'static>, Ciphertext); 4]> =
    LazyLock::new(|| MARKS.map(|(mark, program)| (Finder::new(mark), program)));

impl Ciphertext {
    /// Returns the program that encrypted the data of a znode or a part of them, and where that part begins.
    pub fn find(data: &[u8]) -> Option<(Ciphertext, usize)> {
        FINDERS
            .iter()
            .find_map(|(finder, program)| Some((*program, finder.find(data)?)))
    }
}
