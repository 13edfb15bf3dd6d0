import { createRequire } from 'node:module';

const { advancingTests, survivalTests } = createRequire(import.meta.url)('./suite.cjs');
const { test, vi } = globalThis;

survivalTests(test, vi);
advancingTests(test, vi, { toFake: ['setTimeout', 'clearTimeout', 'Date', 'performance'] });
