import { FlowControl } from '../../../src/rpc/messages/flow/flow-control.js';

/** Makes the nodes of a suite treat their peers as releases without credit, and with only these features of flow control. */
export function withoutCredit(features: readonly string[]): void {
  const { onHello } = FlowControl.prototype;
  before(() => {
    FlowControl.prototype.onHello = function () {
      onHello.call(this, { features });
    };
  });
  after(() => {
    FlowControl.prototype.onHello = onHello;
  });
}
