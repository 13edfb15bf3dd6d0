//! The connections of a thread, which JavaScript names by handles.
//!
//! A function with a handle is cheaper to call than a method of a wrapped object, and `free` returns the memory
//! immediately instead of at some later garbage collection. Handles are never reused.

use std::cell::RefCell;
use std::collections::BTreeMap;

use napi::Result;
use napi_derive::napi;

use crate::arguments::{integer, invalid};

pub struct Entry {
    pub quic: quiche::Connection,
    /// Whether the handshake may have begun.
    pub has_started: bool,
}

#[derive(Default)]
struct Table {
    entries: BTreeMap<u64, Box<Entry>>,
    last_handle: u64,
}

thread_local! {
    static TABLE: RefCell<Table> = RefCell::default();
}

pub fn insert(quic: quiche::Connection) -> f64 {
    TABLE.with_borrow_mut(|table| {
        table.last_handle += 1;
        table.entries.insert(table.last_handle, Box::new(Entry { quic, has_started: false }));
        table.last_handle as f64
    })
}

pub fn with_entry<T>(handle: f64, run: impl FnOnce(&mut Entry) -> T) -> Result<T> {
    let handle: u64 = integer("the handle", handle)?;
    TABLE.with_borrow_mut(|table| match table.entries.get_mut(&handle) {
        Some(entry) => Ok(run(entry)),
        None => Err(invalid(format!("connection {handle} was freed or does not exist"))),
    })
}

pub fn with<T>(handle: f64, run: impl FnOnce(&mut quiche::Connection) -> T) -> Result<T> {
    with_entry(handle, |entry| run(&mut entry.quic))
}

/// Does nothing if the connection was already freed.
#[napi(catch_unwind)]
pub fn free(handle: f64) -> Result<()> {
    let handle: u64 = integer("the handle", handle)?;
    TABLE.with_borrow_mut(|table| table.entries.remove(&handle));
    Ok(())
}

/// How many connections of this thread have not been freed.
#[napi(catch_unwind)]
pub fn connection_count() -> f64 {
    TABLE.with_borrow(|table| table.entries.len() as f64)
}
