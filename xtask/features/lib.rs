//! Empty: the manifest turns on features.
