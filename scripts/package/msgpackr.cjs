// Loads msgpackr. When an ES module imports a CommonJS file, Node.js first scans its source for exports, which takes longer than
// running it. The scanner would also follow `module.exports = require(...)`.
//
// Bundlers skip this file (`imports` in package.json), because `require` of an external package throws in an ES module.
const msgpackr = require('msgpackr/index-no-eval');

module.exports = msgpackr;

// File tracers, as for the standalone output of Next.js, miss these files, because their loaders compute the names. The function is
// never called. It is in this file because tracers read it, and bundlers, which would fail at a binary, skip it.
function _nameFilesForTracers() {
  // webpack does read this file if it is configured without the condition `module`, but skips this branch.
  // biome-ignore lint/correctness/noUndeclaredVariables: webpack defines it
  if (typeof __webpack_require__ === 'undefined') {
    try {
      require.resolve('@matrixai/quic-darwin-arm64');
      require.resolve('@matrixai/quic-darwin-universal');
      require.resolve('@matrixai/quic-darwin-x64');
      require.resolve('@matrixai/quic-linux-x64');
      require.resolve('@matrixai/quic-win32-x64');
      require.resolve('@koromix/koffi-linux-arm64/linux_arm64/koffi.node');
      require.resolve('@koromix/koffi-linux-arm64/musl_arm64/koffi.node');
      require.resolve('@koromix/koffi-linux-x64/linux_x64/koffi.node');
      require.resolve('@koromix/koffi-linux-x64/musl_x64/koffi.node');
      require.resolve('bcryptjs');
      require.resolve('./watchdog-thread.js');
      require('node:fs').readdirSync(`${__dirname}/engine`);
    } catch {
      // Tracers accept a missing package only in a `try` block.
    }
  }
}
