const { advancingTests, survivalTests } = require('./suite.cjs');

// biome-ignore lint/correctness/noUndeclaredVariables: Jest passes it to each module
const timers = jest;

survivalTests(test, timers);
advancingTests(test, timers, { doNotFake: ['setImmediate', 'nextTick', 'queueMicrotask'] });
