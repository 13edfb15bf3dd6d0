const { mock, test } = require('node:test');
const { survivalTests } = require('./suite.cjs');

survivalTests(test, {
  useFakeTimers: () => mock.timers.enable(),
  useRealTimers: () => mock.timers.reset(),
  advanceTimersByTime: (ms) => mock.timers.tick(ms),
  runAllTimers: () => mock.timers.runAll(),
  setSystemTime: (ms) => mock.timers.setTime(ms),
});
