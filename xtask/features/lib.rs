//! This crate is empty. Only its manifest matters, which enables features of dependencies.
