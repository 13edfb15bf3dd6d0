// Loads tweetnacl. Without `self.crypto` it calls `require('crypto')`, which throws in an ES module that esbuild has bundled.
const hasSelf = 'self' in globalThis;
if (!hasSelf) globalThis.self = globalThis;
try {
  module.exports = require('tweetnacl');
} finally {
  if (!hasSelf) Reflect.deleteProperty(globalThis, 'self');
}
