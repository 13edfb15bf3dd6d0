//! The QUIC engine of Flotilla: quiche and BoringSSL as a Node-API addon.
//!
//! It does no I/O and never calls JavaScript. `src/transport/quic/addon.ts` is its only user, and
//! `src/transport/quic/native.ts` documents the calls. A wrong argument throws, and so does a panic.

#![deny(unsafe_code)]

pub mod arguments;
pub mod config;
pub mod connection;
pub mod streams;
pub mod table;

/// The version of the interface, which the loader checks. Raise it with every change to a call.
#[napi_derive::napi]
pub const INTERFACE: u32 = 3;
