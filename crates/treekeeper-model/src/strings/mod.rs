//! Text: its encodings, and its safe forms for terminals and shells.

pub mod file_path;
pub(super) mod phrase;
pub(super) mod printable;
pub(super) mod spelling;
pub mod subjects;
pub(super) mod text;
pub mod text_file;
pub(crate) mod withhold;
