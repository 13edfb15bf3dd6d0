import { defineService, implement, RpcError, readiness, unary } from '../../../src/index.js';
import { failedFetch, refusedConnection, THROWN } from '../../support/thrown-values.js';

export const Failing = defineService('failing', {
  fail: unary<string, void>(),
  wrap: unary<void, void>(),
  becomeUnready: unary<void, void>(),
  fillHeap: unary<void, void>(),
  abort: unary<void, void>(),
  readReport: unary<void, unknown>(),
  configureReports: unary<string, unknown>(),
});

export const rates = readiness('rates');

export const failing = implement(Failing, {
  fail(name) {
    throw THROWN[name as keyof typeof THROWN]();
  },
  wrap() {
    throw RpcError.from(refusedConnection());
  },
  becomeUnready: () => rates.setUnready(failedFetch()),
  fillHeap() {
    const kept: number[][] = [];
    for (;;) kept.push(new Array(100_000).fill(1));
  },
  abort: () => process.abort(),
  readReport() {
    const { report } = process;
    const hasNetwork = 'networkInterfaces' in Reflect.get(report.getReport(), 'header');
    return [hasNetwork, report.filename, report.reportOnFatalError];
  },
  configureReports(directory) {
    const { report } = process;
    report.directory = directory;
    return [report.directory, report.filename, report.reportOnFatalError];
  },
});
