// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the strings are source code
import { parse } from 'node:querystring';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { deepCopy } from '../../../src/actors/state/plain-data.js';
import { parseMessage, stringifyMessage } from '../../../src/http/browser/json-form.js';
import { fromBytes, toBytes } from '../../../src/jobs/protocol/messages.js';
import { bytesOfValue } from '../../../src/metadata/client/entry.js';
import { copyInput } from '../../../src/rpc/index.js';
import { DIALECT } from '../../../src/rpc/wire/marks.js';
import { isSentAsFields } from '../../../src/worker/threads/references.js';
import { encodeValue } from '../../../src/worker/threads/value-bytes.js';
import { isData } from '../../../src/worker/threads/values.js';
import { received, sent } from '../rpc/messages/packed/codec.js';

const ENCODERS: Record<string, (message: object) => unknown> = {
  'the packed format': (message) => received(sent(message)),
  MessagePack: (message) => received(sent(message, DIALECT.TYPED_ARRAYS)),
  "an interceptor's copy": (message) => received(sent(copyInput('unary', message))),
  'a stored message': (message) => fromBytes(toBytes(message, 'input')),
  'the JSON form': (message) => parseMessage(stringifyMessage(message)),
  'the JSON of a key': (json) => JSON.parse(Buffer.from(bytesOfValue({ json })).toString()),
};

/** By their source, which the compiler must not change. */
const REJECTED: Record<string, string> = {
  'new (class Money { #cents = 5; get cents() { return this.#cents; } })': 'Money with private fields',
  'new (class Order { id = 1; #total = 5; total() { return this.#total; } })': 'Order with private fields',
  'new (class Sub extends (class { #é = 5; é() { return this.#é; } }) { id = 1; })': 'Sub with private fields',
  'new (class Price { id = 1; #cents = 5; static cents(price) { return price.#cents; } })': 'Price with private fields',
  'new (class Compiled { id = 1; get n() { return __classPrivateFieldGet(this, _n, "f"); } })': 'private fields',
  'new (class Getters { get cents() { return 5; } })': 'Getters with no enumerable fields',
  'new (class Keyed { [Symbol.for("n")] = 5; n() {} })': 'Keyed with no enumerable fields',
  'new (class { #a = 1 })': 'a class with private fields',
  'new (class Money { id = 1; #cents; static of(c) { const m = new Money; m.#cents = c; } })': 'private fields',
  'new (class{id=1;m(a){return a/2+"/{"+/[/"]{/.source}#late})': 'private fields',
  'new (class { id = 1; m(a) { return `${a ? `it\'s {` : "`"}\\``; } /* it\'s */ #late })': 'private fields',
  'new (class Cart extends Map { #coupon = 1 })': 'Cart with private fields',
  'new (class Tags extends Set { #owner = 1 })': 'Tags with private fields',
  'new (class Rows extends Array { #total = 1 })': 'Rows with private fields',
  '(class Page extends Array { next = "a" }).of(1, 2)': 'Page with the field next',
  'new (class Cart extends Map { total = 40 })([[1, 2]])': 'Cart with the field total',
  'new (class Tags extends Set { total = 40 })([1])': 'Tags with the field total',
  'Object.create({ retries: 3 })': 'the inherited field retries',
  'Object.assign(Object.create({ a: 1, retries: 3 }), { a: 2 })': 'the inherited field retries',
  'Object.create({ __proto__: null, retries: 3 })': 'the inherited field retries',
  'new WeakMap': 'a WeakMap',
  'new WeakRef({})': 'a WeakRef',
  'Promise.resolve()': 'a promise',
  'new Headers({ a: "b" })': 'a Headers',
  'new URLSearchParams("a=b")': 'an? URLSearchParams',
  'new Blob(["a"])': 'a Blob',
  'new String("a")': 'a boxed String',
  'Object(Symbol())': 'a Symbol',
  'new RangeError': 'an Error',
  '/a/': 'a RegExp',
  'new ArrayBuffer(1)': 'an ArrayBuffer',
  'new DataView(new ArrayBuffer(1))': 'a DataView',
  '[1].values()': 'an iterator',
  '({ toJSON: () => [new WeakSet][0] })': 'a WeakSet',
};

const ACCEPTED: Record<string, unknown> = {
  'new (class { x = 1; get double() { return 2 * this.x; } })': { x: 1 },
  'new (class { #cents = 5; toJSON() { return { cents: this.#cents }; } })': { cents: 5 },
  'new (class { x = 1; #x = 2; x2() { return this.#x; } toJSON() { return this; } })': { x: 1 },
  'new (class A { static #count = 0; x = A.#count; #check() {} run() { this.#check(); } })': { x: 0 },
  'new (class { static #count = 0; static next() { return this.#count++; } x = 1; })': { x: 1 },
  'new (class { x = 1; #format() {} get #double() {} run() { return [this.#double].map(this.#format); } })': { x: 1 },
  'new (class { x = 1; static next() { return __classPrivateFieldGet(this, _a, "f", _count); } })': { x: 1 },
  "new (class { x = \"#a\"; y = '\\'; #b'; z = `#c ${`#d`}` })": { x: '#a', y: "'; #b", z: '#c #d' },
  'new (class { x = /#a;[/]#b/.flags; /* #c;\n this.#c */ // #d; this.#d\n })': { x: '' },
  'new (class { x = 1; static /* shared */ #a; static is = (it) => #b in it; #b() {} })': { x: 1 },
  'new (class { x = 1; inner() { return class { #a; a() { return this.#a; } }; } })': { x: 1 },
  '(class extends Array { sum() {} }).of(1, 2)': [1, 2],
  'Object.defineProperty((class extends Array {}).of(1), "count", { value: 1 })': [1],
  '/a/.exec("a")': ['a'],
  '(class extends Array { total = 40; toJSON() { return { total: this.total }; } }).of(1)': { total: 40 },
  '(class extends Array { total = 40; toJSON() { return this; } }).of(1)': [1],
  'new (class extends Set { #a = 1; toJSON() { return this.#a; } })': 1,
  'new (class extends Map { a = 1; toJSON() { return this.a; } })': 1,
  'Object.assign(Object.create({ a: 1, method() {}, get b() { return 1; } }), { a: 2 })': { a: 2 },
  'new (class { static { this.prototype.kind = "constant"; } x = 1; })': { x: 1 },
  'new (class Ping {})': {},
  'Object.create(Object.create(null))': {},
  'parse("")': {},
  'new URL("https://a.example/")': 'https://a.example/',
};

const inThisRealm = (source: string): unknown => new Function('parse', `return ${source}`)(parse);

describe('a value whose data is outside its enumerable fields', () => {
  for (const [where, copy] of Object.entries(ENCODERS)) {
    it(`is rejected with its path in ${where}`, () => {
      for (const [source, kind] of Object.entries(REJECTED)) {
        const message = { items: [inThisRealm(source)] };
        expect(() => copy(message), source).to.throw(new RegExp(`items(\\[0\\] is|\\.0:) .*${kind}`));
      }
      const foreign = runInNewContext(Object.keys(REJECTED)[0] as string);
      expect(() => copy({ foreign })).to.throw('private fields');
    });

    it(`is not confused with an instance that arrives whole in ${where}`, () => {
      for (const [source, item] of Object.entries(ACCEPTED)) {
        expect(copy({ item: inThisRealm(source) }), source).to.deep.equal({ item });
      }
    });
  }

  it('includes no collection whose subclass only adds methods', () => {
    const subclasses = '[new (class extends Map { m() {} })([[1, 2]]), new (class extends Set { m() {} })([1])]';
    for (const [where, copy] of Object.entries(ENCODERS).filter(([name]) => name !== 'the JSON of a key')) {
      for (const item of [inThisRealm(subclasses), runInNewContext(subclasses)]) {
        expect(copy({ item }), where).to.deep.equal({ item: [new Map([[1, 2]]), new Set([1])] });
      }
    }
  });

  it('is not copied as plain data into the state of an actor or to a thread', () => {
    for (const [source, kind] of Object.entries(REJECTED).filter(([, text]) => text.includes('field'))) {
      const item = inThisRealm(source) as object;
      expect(() => deepCopy({ item }), source).to.throw(new RegExp(`state.item is .*${kind}`));
      expect([isData(item), encodeValue({ item }, isSentAsFields)], source).to.deep.equal([false, undefined]);
    }
  });

  it('includes, in the JSON of a key, what only messages can hold', () => {
    for (const item of [new Map([[1, 2]]), new Set([1]), new Float32Array(1), Number.NaN, Number.POSITIVE_INFINITY]) {
      expect(() => bytesOfValue({ json: { item } }), String(item)).to.throw('json.item is ');
    }
  });
});
