fn main() {
    // With glibc this also links with `-z nodelete`. Node.js unloads an addon when the last worker thread that uses it ends, and the
    // thread-local destructors of BoringSSL run after that.
    napi_build::setup();
}
