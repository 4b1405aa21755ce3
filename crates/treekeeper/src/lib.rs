//! treekeeper's command line, on top of the other crates of the shell.
//!
//! This library exists for the program and its tests; its interface may change with every release.
//!
//! Start with [`cli`], which parses the arguments and sets the exit code. Each command is one file in `cli/commands`.

pub mod cli;
