// Loads msgpackr. When an ES module imports a CommonJS file, Node.js first scans its source for exports, which takes longer than
// running it. The scanner would also follow `module.exports = require(...)`.
//
// Bundlers skip this file (`imports` in package.json), because `require` of an external package throws in an ES module.
const msgpackr = require('msgpackr/index-no-eval');

module.exports = msgpackr;
