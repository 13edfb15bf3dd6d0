//! The packets, timers, state and statistics of a connection.

use std::time::{Duration, Instant};

use napi::bindgen_prelude::BufferSlice;
use napi::{Env, Result};
use napi_derive::napi;

use crate::arguments::{DONE, Writable, failed, integer, invalid, require_bytes, unless_done};
use crate::config::{LOCAL, PEER};
use crate::table::{with, with_entry};

const BATCH_TIME_MAX: Duration = Duration::from_micros(200);

/// Decrypts datagrams of `segment_bytes` in place, of which the last may be shorter.
///
/// Returns 4 times the bytes that it has handled, plus 2 if the peer has ever stopped a stream, plus 1 if DATAGRAM frames wait.
#[napi(catch_unwind)]
pub fn recv(handle: f64, datagrams: Writable, segment_bytes: f64) -> Result<f64> {
    let segments = segments(datagrams, segment_bytes)?;
    with_entry(handle, |entry| {
        entry.has_started = true;
        let mut bytes = 0;
        for datagram in segments {
            unless_done(entry.quic.recv(datagram, quiche::RecvInfo { from: PEER, to: LOCAL }))?;
            bytes += datagram.len();
        }
        let has_stops = entry.quic.stats().stopped_stream_count_remote > 0;
        Ok((4 * bytes + 2 * usize::from(has_stops) + usize::from(entry.quic.dgram_recv_queue_len() > 0)) as f64)
    })?
}

/// Writes datagrams of `segment_bytes`, and stops after a shorter one. Returns their total size, or 0 if there is nothing to send.
#[napi(catch_unwind)]
pub fn send(handle: f64, out: Writable, segment_bytes: f64) -> Result<f64> {
    let segments = segments(out, segment_bytes)?;
    with_entry(handle, |entry| {
        entry.has_started = true;
        let mut bytes = 0;
        for segment in segments {
            let size = unless_done(entry.quic.send(segment))?.map_or(0, |(size, _)| size);
            bytes += size;
            if size < segment.len() {
                break;
            }
        }
        Ok(bytes as f64)
    })?
}

/// Splits a buffer into datagrams. After the first, it ends with `BATCH_TIME_MAX`, so that the driver can account for costly packets.
fn segments(buffer: &mut [u8], segment_bytes: f64) -> Result<impl Iterator<Item = &mut [u8]>> {
    require_bytes(buffer)?;
    let segment_bytes: usize = integer("the segment size", segment_bytes)?;
    if segment_bytes == 0 {
        return Err(invalid("the segment size is 0".into()));
    }
    let start = (buffer.len() > segment_bytes).then(Instant::now);
    let mut chunks = buffer.chunks_mut(segment_bytes);
    let first = chunks.next();
    Ok(first.into_iter().chain(chunks.take_while(move |_| start.is_some_and(|start| start.elapsed() < BATCH_TIME_MAX))))
}

/// The whole milliseconds until the next timer of quiche, or `DONE` without a timer.
#[napi(catch_unwind)]
pub fn timeout(handle: f64) -> Result<f64> {
    Ok(with(handle, |quic| quic.timeout())?.map_or(DONE, |left| left.as_millis() as f64))
}

/// Returns whether a timer of quiche was due.
#[napi(catch_unwind)]
pub fn on_timeout(handle: f64) -> Result<bool> {
    with(handle, |quic| {
        let is_due = quic.timeout() == Some(Duration::ZERO);
        if is_due {
            quic.on_timeout();
        }
        is_due
    })
}

/// Closes the connection with an application error, unless it is already closing.
#[napi(catch_unwind)]
pub fn close(handle: f64, code: f64, reason: &[u8]) -> Result<()> {
    let code = integer("the error code", code)?;
    unless_done(with(handle, |quic| quic.close(true, code, reason))?).map(drop)
}

#[napi(catch_unwind)]
pub fn send_ack_eliciting(handle: f64) -> Result<()> {
    with(handle, |quic| quic.send_ack_eliciting())?.map_err(failed)
}

/// BoringSSL aborts the process if it gets a session after the handshake has begun.
#[napi(catch_unwind)]
pub fn set_session(handle: f64, session: &[u8]) -> Result<()> {
    with_entry(handle, |entry| {
        if entry.has_started || entry.quic.is_server() {
            return Err(failed(quiche::Error::InvalidState));
        }
        entry.quic.set_session(session).map_err(failed)
    })?
}

#[napi(catch_unwind)]
pub fn session(env: &Env, handle: f64) -> Result<Option<BufferSlice<'_>>> {
    let session = with(handle, |quic| quic.session().map(<[u8]>::to_vec))?;
    session.map(|session| BufferSlice::copy_from(env, session)).transpose()
}

#[napi(catch_unwind)]
pub fn peer_cert_chain(env: &Env, handle: f64) -> Result<Vec<BufferSlice<'_>>> {
    let chain: Vec<_> = with(handle, |quic| quic.peer_cert_chain().into_iter().flatten().map(Vec::from).collect())?;
    chain.into_iter().map(|certificate| BufferSlice::copy_from(env, certificate)).collect()
}

#[napi(catch_unwind)]
pub fn destination_id(env: &Env, handle: f64) -> Result<BufferSlice<'_>> {
    BufferSlice::copy_from(env, with(handle, |quic| quic.destination_id().to_vec())?)
}

#[napi(object, object_from_js = false)]
pub struct ConnectionError {
    pub is_app: bool,
    pub error_code: f64,
    pub reason: String,
}

impl From<&quiche::ConnectionError> for ConnectionError {
    fn from(error: &quiche::ConnectionError) -> Self {
        let reason = String::from_utf8_lossy(&error.reason).into_owned();
        Self { is_app: error.is_app, error_code: error.error_code as f64, reason }
    }
}

#[napi(catch_unwind)]
pub fn local_error(handle: f64) -> Result<Option<ConnectionError>> {
    with(handle, |quic| quic.local_error().map(Into::into))
}

#[napi(catch_unwind)]
pub fn peer_error(handle: f64) -> Result<Option<ConnectionError>> {
    with(handle, |quic| quic.peer_error().map(Into::into))
}

#[napi(object, object_from_js = false)]
pub struct Stats {
    pub recv: f64,
    pub sent: f64,
    pub lost: f64,
    pub lost_bytes: f64,
    pub peer_initial_max_streams_bidi: f64,
    pub peer_initial_max_streams_uni: f64,
}

#[napi(catch_unwind)]
pub fn stats(handle: f64) -> Result<Stats> {
    with(handle, |quic| {
        let (stats, peer) = (quic.stats(), quic.peer_transport_params());
        Stats {
            recv: stats.recv as f64,
            sent: stats.sent as f64,
            lost: stats.lost as f64,
            lost_bytes: stats.lost_bytes as f64,
            peer_initial_max_streams_bidi: peer.map_or(0, |peer| peer.initial_max_streams_bidi) as f64,
            peer_initial_max_streams_uni: peer.map_or(0, |peer| peer.initial_max_streams_uni) as f64,
        }
    })
}

#[napi(object, object_from_js = false)]
pub struct PathStats {
    /// In milliseconds.
    pub rtt: f64,
    pub cwnd: f64,
    pub pmtu: f64,
}

#[napi(catch_unwind)]
pub fn path_stats(handle: f64) -> Result<Option<PathStats>> {
    let path = with(handle, |quic| quic.path_stats().next())?;
    Ok(path.map(|path| PathStats { rtt: path.rtt.as_secs_f64() * 1e3, cwnd: path.cwnd as f64, pmtu: path.pmtu as f64 }))
}

/// Exports functions that take only a handle and cannot fail otherwise.
macro_rules! queries {
    ($($name:ident -> $result:ty = $query:expr;)*) => {$(
        #[napi(catch_unwind)]
        pub fn $name(handle: f64) -> Result<$result> {
            with(handle, $query)
        }
    )*};
}

queries! {
    is_established -> bool = |quic| quic.is_established();
    is_resumed -> bool = |quic| quic.is_resumed();
    is_in_early_data -> bool = |quic| quic.is_in_early_data();
    is_readable -> bool = |quic| quic.is_readable();
    is_draining -> bool = |quic| quic.is_draining();
    is_closed -> bool = |quic| quic.is_closed();
    is_timed_out -> bool = |quic| quic.is_timed_out();
    is_dgram_send_queue_full -> bool = |quic| quic.is_dgram_send_queue_full();
    max_send_udp_payload_size -> f64 = |quic| quic.max_send_udp_payload_size() as f64;
    peer_streams_left_bidi -> f64 = |quic| quic.peer_streams_left_bidi() as f64;
    peer_streams_left_uni -> f64 = |quic| quic.peer_streams_left_uni() as f64;
    dgram_send_queue_len -> f64 = |quic| quic.dgram_send_queue_len() as f64;
    dgram_max_writable_len -> f64 = |quic| quic.dgram_max_writable_len().unwrap_or(0) as f64;
}
