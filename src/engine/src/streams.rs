//! The application data of a connection: streams, and DATAGRAM frames.

use napi::bindgen_prelude::BufferSlice;
use napi::{Env, Result};
use napi_derive::napi;
use quiche::Shutdown;

use crate::arguments::{DONE, Writable, failed, integer, require_bytes, unless_done};
use crate::table::with;

const SEVERAL: f64 = -2.0;

fn with_stream<T>(handle: f64, id: f64, run: impl FnOnce(&mut quiche::Connection, u64) -> T) -> Result<T> {
    let id = integer("the stream id", id)?;
    with(handle, |quic| run(quic, id))
}

/// Returns how many bytes were accepted.
#[napi(catch_unwind)]
pub fn stream_send(handle: f64, id: f64, data: &[u8], fin: bool) -> Result<f64> {
    require_bytes(data)?;
    let accepted = unless_done(with_stream(handle, id, |quic, id| quic.stream_send(id, data, fin))?)?;
    Ok(accepted.unwrap_or(0) as f64)
}

/// Sends FIN without data, and returns whether it was accepted.
#[napi(catch_unwind)]
pub fn stream_end(handle: f64, id: f64) -> Result<bool> {
    Ok(unless_done(with_stream(handle, id, |quic, id| quic.stream_send(id, &[], true))?)?.is_some())
}

/// Returns twice the number of bytes, plus 1 at the end of the stream, or `DONE`.
#[napi(catch_unwind)]
pub fn stream_recv(handle: f64, id: f64, out: Writable) -> Result<f64> {
    require_bytes(out)?;
    let read = unless_done(with_stream(handle, id, |quic, id| quic.stream_recv(id, out))?)?;
    Ok(read.map_or(DONE, |(size, fin)| (2 * size + usize::from(fin)) as f64))
}

#[napi(catch_unwind)]
pub fn stream_capacity(handle: f64, id: f64) -> Result<f64> {
    Ok(with_stream(handle, id, |quic, id| quic.stream_capacity(id))?.map_err(failed)? as f64)
}

#[napi(catch_unwind)]
pub fn stream_readable(handle: f64, id: f64) -> Result<bool> {
    with_stream(handle, id, |quic, id| quic.stream_readable(id))
}

#[napi(catch_unwind)]
pub fn stream_finished(handle: f64, id: f64) -> Result<bool> {
    with_stream(handle, id, |quic, id| quic.stream_finished(id))
}

#[napi(catch_unwind)]
pub fn stream_priority(handle: f64, id: f64, urgency: f64, incremental: bool) -> Result<()> {
    let urgency = integer("the urgency", urgency)?;
    with_stream(handle, id, |quic, id| quic.stream_priority(id, urgency, incremental))?.map_err(failed)
}

/// Sends RESET_STREAM if `is_write`, and STOP_SENDING otherwise.
#[napi(catch_unwind)]
pub fn stream_shutdown(handle: f64, id: f64, is_write: bool, code: f64) -> Result<()> {
    let code = integer("the error code", code)?;
    let direction = if is_write { Shutdown::Write } else { Shutdown::Read };
    unless_done(with_stream(handle, id, |quic, id| quic.stream_shutdown(id, direction, code))?).map(drop)
}

#[napi(catch_unwind)]
pub fn readable(handle: f64) -> Result<Vec<f64>> {
    with(handle, |quic| quic.readable().map(|id| id as f64).collect())
}

/// The id of the only readable stream, `DONE` if there is none, or `SEVERAL`.
#[napi(catch_unwind)]
pub fn sole_readable(handle: f64) -> Result<f64> {
    with(handle, |quic| {
        let mut ids = quic.readable();
        if ids.len() > 1 { SEVERAL } else { ids.next().map_or(DONE, |id| id as f64) }
    })
}

/// Drops the frame if the queue is full.
#[napi(catch_unwind)]
pub fn dgram_send(handle: f64, data: &[u8]) -> Result<()> {
    require_bytes(data)?;
    unless_done(with(handle, |quic| quic.dgram_send(data))?).map(drop)
}

#[napi(catch_unwind)]
pub fn dgram_recv(env: &Env, handle: f64) -> Result<Option<BufferSlice<'_>>> {
    let data = unless_done(with(handle, |quic| quic.dgram_recv_buf())?)?;
    data.map(|data| BufferSlice::copy_from(env, data)).transpose()
}

#[napi(catch_unwind)]
pub fn dgram_purge_outgoing(handle: f64) -> Result<()> {
    with(handle, |quic| quic.dgram_purge_outgoing(|_| true))
}
