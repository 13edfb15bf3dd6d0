import { expect } from 'chai';
import { loggableMessage } from '../../../src/base/errors/causes.js';

describe('the credentials of a URL in a logged message', () => {
  for (const [text, logged] of [
    ['postgres://app:pa/ss@db:5432/shop failed', 'postgres://***@db:5432/shop failed'],
    ['postgres://app:12/a@b/c/@db/shop', 'postgres://***@db/shop'],
    ['redis://:/secret@cache', 'redis://***@cache'],
    ['smtp://ann@example.com:pa/ss@mail', 'smtp://***@mail'],
    ['https://token@host/path', 'https://***@host/path'],
    ['amqp://one:5672,amqp://app:a/b@two', 'amqp://one:5672,amqp://***@two'],
  ] as const) {
    it(`are masked in ${text}`, () => {
      expect(loggableMessage(new Error(text))).to.equal(logged);
    });
  }

  for (const text of [
    'file:///app/node_modules/@scope/name/index.js:1:2',
    'https://host/users/ann@example.com',
    'http://host:8080/path rejected ann@example.com',
  ]) {
    it(`are not found in ${text}`, () => {
      expect(loggableMessage(new Error(text))).to.equal(text);
    });
  }
});
