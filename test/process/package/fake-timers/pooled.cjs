const { defineService, implement, unary } = require('flotilla-rpc');

exports.pooled = implement(defineService('pooled', { double: unary() }), { double: (number) => 2 * number });
