//! The QUIC engine of Flotilla: quiche and BoringSSL as a Node-API addon.
