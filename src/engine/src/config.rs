//! Certificates and transport parameters, and the connections that are made with them.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::num::NonZeroUsize;

use boring::error::ErrorStack;
use boring::pkey::PKey;
use boring::ssl::{SslContextBuilder, SslMethod, SslVerifyMode};
use boring::x509::X509;
use boring::x509::store::X509StoreBuilder;
use napi::bindgen_prelude::BufferSlice;
use napi::{Env, Error, Result};
use napi_derive::napi;

use crate::arguments::{connection_id, failed, integer, invalid};
use crate::table;

/// quiche sees one path with these addresses. The driver keeps the real ones.
pub const LOCAL: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 1);
pub const PEER: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 2);

/// BoringSSL would also offer ML-KEM, with which the first flight of a client does not fit into one datagram.
const CURVES: &str = "X25519:P-256:P-384";
const UDP_PAYLOAD_BYTES_MAX: u16 = 65_527;
/// quiche closes a connection that has more unacknowledged packets than this. Its default of 22,000 is less than a window of
/// 32 MiB holds. This is about twice what the largest window, 256 MiB, holds in packets of 1,200 bytes.
const UNACKNOWLEDGED_PACKETS_MAX: usize = 450_000;

#[napi(object, object_to_js = false)]
pub struct Settings {
    pub ca: String,
    pub cert: String,
    pub key: String,
    pub verifies_peer: bool,
    pub signature_algorithms: String,
    pub alpn: String,
    pub early_data: bool,
    pub congestion_control: String,
    pub idle_timeout_ms: f64,
    pub packet_bytes: f64,
    pub connection_window_bytes: f64,
    pub stream_window_bytes: f64,
    pub streams_max: f64,
    pub datagram_queue_length: f64,
}

#[napi]
pub struct Config {
    quic: quiche::Config,
}

#[napi]
impl Config {
    #[napi(constructor, catch_unwind)]
    pub fn new(settings: Settings) -> Result<Self> {
        // `quiche::Config::new` would also trust the certificate authorities of the system.
        let tls = tls_context(&settings).map_err(|error| Error::from_reason(error.to_string()))?;
        let mut quic = quiche::Config::with_boring_ssl_ctx_builder(quiche::PROTOCOL_VERSION, tls).map_err(failed)?;
        if !(1..=255).contains(&settings.alpn.len()) {
            return Err(invalid("alpn has 1 to 255 bytes".into()));
        }
        quic.set_application_protos(&[settings.alpn.as_bytes()]).map_err(failed)?;
        quic.set_curves_list(CURVES).map_err(failed)?;
        quic.set_cc_algorithm_name(&settings.congestion_control).map_err(failed)?;
        // quiche cannot write an acknowledgement without the pending data, so waiting for its pacer would delay both.
        quic.enable_pacing(false);
        // By default, BBR takes 1.5 % loss for a full queue, and lowers its window in each round trip with a loss.
        quic.set_custom_bbr_params(quiche::BbrParams {
            loss_threshold: Some(0.1),
            bw_lo_reduction_strategy: Some(quiche::BbrBwLoReductionStrategy::InflightReduction),
            ..Default::default()
        });
        if settings.early_data {
            quic.enable_early_data();
        }
        set_limits(&mut quic, &settings)?;
        Ok(Self { quic })
    }

    #[napi(catch_unwind)]
    pub fn set_ticket_key(&mut self, key: &[u8]) -> Result<()> {
        if key.len() != 48 {
            return Err(invalid(format!("a ticket key has 48 bytes, not {}", key.len())));
        }
        self.quic.set_ticket_key(key).map_err(failed)
    }

    /// Returns the handle of a client connection.
    #[napi(catch_unwind)]
    pub fn connect(&mut self, server_name: String, id: &[u8]) -> Result<f64> {
        if server_name.is_empty() {
            return Err(invalid("the server name is empty".into()));
        }
        self.quic.set_stateless_reset_token(None);
        let quic = quiche::connect(Some(&server_name), &connection_id(id)?, LOCAL, PEER, &mut self.quic);
        quic.map(table::insert).map_err(failed)
    }

    /// Returns the handle of a server connection.
    #[napi(catch_unwind)]
    pub fn accept(&mut self, id: &[u8], original_id: Option<&[u8]>, reset_token: Option<&[u8]>) -> Result<f64> {
        let token = reset_token.map(<[u8; 16]>::try_from).transpose();
        let token = token.map_err(|_| invalid("a reset token has 16 bytes".into()))?;
        self.quic.set_stateless_reset_token(token.map(u128::from_be_bytes));
        let original_id = original_id.map(connection_id).transpose()?;
        let quic = quiche::accept(&connection_id(id)?, original_id.as_ref(), LOCAL, PEER, &mut self.quic);
        quic.map(table::insert).map_err(failed)
    }
}

fn tls_context(settings: &Settings) -> std::result::Result<SslContextBuilder, ErrorStack> {
    let mut tls = SslContextBuilder::new(SslMethod::tls())?;
    let mut authorities = X509StoreBuilder::new()?;
    for authority in X509::stack_from_pem(settings.ca.as_bytes())? {
        authorities.add_cert(authority)?;
    }
    tls.set_verify_cert_store(authorities.build())?;
    // `quiche::Config::verify_peer` would accept a client that has no certificate.
    let required = SslVerifyMode::PEER | SslVerifyMode::FAIL_IF_NO_PEER_CERT;
    tls.set_verify(if settings.verifies_peer { required } else { SslVerifyMode::NONE });
    let mut chain = X509::stack_from_pem(settings.cert.as_bytes())?.into_iter();
    if let Some(leaf) = chain.next() {
        tls.set_certificate(&leaf)?;
    }
    for issuer in chain {
        tls.add_extra_chain_cert(issuer)?;
    }
    // With a passphrase, BoringSSL never prompts for one.
    let key = PKey::private_key_from_pem_passphrase(settings.key.as_bytes(), b"")?;
    tls.set_private_key(&key)?;
    tls.check_private_key()?;
    tls.set_sigalgs_list(&settings.signature_algorithms)?;
    Ok(tls)
}

fn set_limits(quic: &mut quiche::Config, settings: &Settings) -> Result<()> {
    let connection_window = integer("connectionWindowBytes", settings.connection_window_bytes)?;
    let stream_window = integer("streamWindowBytes", settings.stream_window_bytes)?;
    let streams: u32 = integer("streamsMax", settings.streams_max)?;
    let packet_bytes: u16 = integer("packetBytes", settings.packet_bytes)?;
    let queue_length: u16 = integer("datagramQueueLength", settings.datagram_queue_length)?;
    quic.set_max_idle_timeout(integer("idleTimeoutMs", settings.idle_timeout_ms.ceil())?);
    quic.set_max_recv_udp_payload_size(UDP_PAYLOAD_BYTES_MAX.into());
    quic.set_max_send_udp_payload_size(packet_bytes.into());
    quic.set_initial_max_data(connection_window);
    quic.set_max_connection_window(connection_window);
    quic.set_initial_max_stream_data_bidi_local(stream_window);
    quic.set_initial_max_stream_data_bidi_remote(stream_window);
    quic.set_initial_max_stream_data_uni(stream_window);
    quic.set_max_stream_window(stream_window);
    quic.set_initial_max_streams_bidi(streams.into());
    quic.set_initial_max_streams_uni(streams.into());
    quic.set_max_outstanding_sent_packets(NonZeroUsize::new(UNACKNOWLEDGED_PACKETS_MAX));
    quic.set_disable_active_migration(true);
    quic.enable_dgram(true, queue_length.into(), queue_length.into());
    Ok(())
}

/// Returns the Retry packet that answers an Initial packet with the ids `scid` and `dcid`.
#[napi(catch_unwind)]
pub fn retry<'env>(env: &'env Env, scid: &[u8], dcid: &[u8], new_id: &[u8], token: &[u8]) -> Result<BufferSlice<'env>> {
    let (scid, dcid, new_id) = (connection_id(scid)?, connection_id(dcid)?, connection_id(new_id)?);
    let mut packet = [0; quiche::MIN_CLIENT_INITIAL_LEN];
    let size = quiche::retry(&scid, &dcid, &new_id, token, quiche::PROTOCOL_VERSION, &mut packet).map_err(failed)?;
    BufferSlice::copy_from(env, &packet[..size])
}
