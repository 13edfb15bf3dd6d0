//! Checks of arguments, and errors as JavaScript receives them.

use napi::{Error, Result, Status};
use quiche::ConnectionId;

/// The result of a call that had nothing to do, where 0 is a valid result.
pub const DONE: f64 = -1.0;

/// A buffer that the call changes. `#[napi]` accepts a mutable slice only under another name.
pub type Writable<'a> = &'a mut [u8];

const SAFE_INTEGER_MAX: f64 = 9_007_199_254_740_991.0;

pub fn invalid(message: String) -> Error {
    Error::new(Status::InvalidArg, message)
}

/// The message is the name of the error with its value, such as `StreamReset(7)`.
pub fn failed(error: quiche::Error) -> Error {
    Error::from_reason(format!("{error:?}"))
}

/// Converts `Done`, with which quiche reports that there is nothing to do, to `None`.
pub fn unless_done<T>(result: quiche::Result<T>) -> Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(quiche::Error::Done) => Ok(None),
        Err(error) => Err(failed(error)),
    }
}

/// Numbers arrive as `f64`, because Node-API silently truncates and wraps those that it converts to integers.
pub fn integer<T: TryFrom<u64>>(name: &str, value: f64) -> Result<T> {
    let whole = value as u64;
    let converted = (whole as f64 == value && value <= SAFE_INTEGER_MAX).then(|| T::try_from(whole).ok());
    converted.flatten().ok_or_else(|| invalid(format!("{name} is out of range or not an integer: {value}")))
}

/// A detached buffer looks like an empty one.
pub fn require_bytes(buffer: &[u8]) -> Result<()> {
    if buffer.is_empty() {
        return Err(invalid("the buffer is empty or detached".into()));
    }
    Ok(())
}

pub fn connection_id(bytes: &[u8]) -> Result<ConnectionId<'_>> {
    if bytes.len() > quiche::MAX_CONN_ID_LEN {
        return Err(invalid(format!("a connection id has at most 20 bytes, not {}", bytes.len())));
    }
    Ok(ConnectionId::from_ref(bytes))
}
