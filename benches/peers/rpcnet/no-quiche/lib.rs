//! Replaces an unused dependency of RpcNet; see ../Cargo.toml.
