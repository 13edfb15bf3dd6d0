import { expect } from 'chai';
import type { RaftMessage } from '../../../../src/raft/core/message.js';
import { CommitNotifications } from '../../../../src/raft/group/held-messages.js';

/** A leader that has sent the entries 1 and 2 to one follower, the second one at the time `pauseMs`. */
function afterTwoEntries(pauseMs = 1, busyGroups = 1) {
  const sent: string[] = [];
  const news = new CommitNotifications(
    (message) => sent.push('commit' in message ? `${message.type} ${message.commit}` : message.type),
    150,
  );
  const send = (fields: object, nowMs = pauseMs) =>
    news.send({ to: 2, term: 1, ...fields } as RaftMessage, nowMs, busyGroups);
  const append = (index: number, count: number, commit: number, nowMs = pauseMs) =>
    send({ type: 'appendRequest', previous: { index, term: 1 }, entries: new Array(count).fill({}), commit }, nowMs);
  append(0, 1, 0, 0);
  append(1, 1, 1);
  sent.length = 0;
  return { news, sent, send, append };
}

describe('raft/group: a commit notification', () => {
  it('is not sent when the next entry carries it', () => {
    const { news, sent, append } = afterTwoEntries();
    append(2, 0, 2);
    append(2, 1, 2);
    expect(news.dueMs).to.equal(Number.POSITIVE_INFINITY);
    news.release();
    expect(sent).to.deep.equal(['appendRequest 2']);
  });

  it('is not sent when a heartbeat carries all of it', () => {
    for (const commit of [1, 2]) {
      const { news, sent, send, append } = afterTwoEntries();
      append(2, 0, 2);
      send({ type: 'heartbeat', commit, round: 1 });
      news.release();
      expect(sent).to.deep.equal(commit === 2 ? ['heartbeat 2'] : ['heartbeat 1', 'appendRequest 2']);
    }
  });

  it('waits for 4 ms, and longer among busy groups, but not beyond its limit', () => {
    const dueMs = [1, 10, 100].map((busyGroups) => {
      const { news, append } = afterTwoEntries(1, busyGroups);
      append(2, 0, 2);
      return news.dueMs - 1;
    });
    expect(dueMs).to.deep.equal([4, 40, 150]);
  });

  it('is sent immediately after an isolated entry', () => {
    const { sent, append } = afterTwoEntries(50);
    append(2, 0, 2);
    expect(sent).to.deep.equal(['appendRequest 2']);
  });

  it('is sent immediately when a read at the follower needs it, whether the read starts before or after the reply', () => {
    for (const isBefore of [true, false]) {
      const { sent, send, append } = afterTwoEntries();
      if (isBefore) append(2, 0, 2);
      send({ type: 'readIndexReply', id: 1, index: 2 });
      if (!isBefore) append(2, 0, 2);
      expect(sent).to.have.members(['readIndexReply', 'appendRequest 2']);
    }
  });

  it('is sent immediately for a read, even if the reply to an older read follows', () => {
    const { sent, send, append } = afterTwoEntries();
    for (const index of [2, 1]) send({ type: 'readIndexReply', id: index, index });
    append(2, 0, 2);
    expect(sent).to.include('appendRequest 2');
  });

  it('seldom waits when each entry comes only after the notification for the previous one', () => {
    const { news, append } = afterTwoEntries();
    let waits = 0;
    for (let index = 2; index < 101; index += 1) {
      append(index, 0, index);
      if (news.dueMs < Number.POSITIVE_INFINITY) {
        waits += 1;
        news.expire();
      }
      append(index, 1, index);
    }
    expect(waits).to.equal(3);
  });

  it('is sent immediately when the membership changes, and so is the next one', () => {
    const { news, sent, append } = afterTwoEntries();
    append(2, 1, 1);
    append(3, 0, 2);
    news.reset();
    append(3, 0, 3);
    expect(sent).to.deep.equal(['appendRequest 1', 'appendRequest 2', 'appendRequest 3']);
  });

  it('is not confused with an append that compares the logs', () => {
    const { sent, append } = afterTwoEntries();
    append(2, 0, 1);
    append(1, 0, 2);
    expect(sent).to.deep.equal(['appendRequest 1', 'appendRequest 2']);
  });
});
