import {
  DURATION_FORMS,
  type Duration,
  guardedLogger,
  type Logger,
  OPTION,
  OptionReader,
  type OptionRule,
  parseDuration,
  parseSize,
  SIZE_FORMS,
  type Size,
} from '../base/index.js';
import { standardLogger } from '../system/index.js';
import type { Exposed } from './exposure.js';

export interface GatewayOptions {
  /** What HTTP clients may call. Nothing else is exposed. */
  readonly services: readonly Exposed[];
  /** The exposed methods, as `service.method`, that `Prefer: respond-async` submits as durable jobs. Default: none. */
  readonly jobs?: readonly string[] | undefined;
  /**
   * Runs before the body is read, and returns the user, which handlers get from `userOf(context)`. Without a user the
   * call fails with `UNAUTHENTICATED`; throw an `RpcError` for another code. `method` is `service.method`. Default: all
   * calls are admitted, and have no user.
   */
  readonly authenticate?: ((request: Request, method: string) => User | Promise<User>) | undefined;
  /** Returns the key by which queued calls are served round-robin, such as the user's tenant. Default: the user. */
  readonly fairnessKey?: ((request: Request, user: string | undefined) => string | null | undefined) | undefined;
  /** The path before `/SERVICE/METHOD`, such as `/rpc`, unless the framework removes it. Default: none. */
  readonly prefix?: string | undefined;
  /** Host names that the gateway serves besides `localhost` and IP addresses; `*` allows all. Prevents DNS rebinding. */
  readonly hosts?: readonly string[] | undefined;
  /** Other origins whose pages may call, such as `https://app.example.com`; `*` allows all, without cookies. Default: none. */
  readonly origins?: readonly string[] | undefined;
  /** The HTTP headers that handlers receive. Default: none. */
  readonly requestHeaders?: readonly string[] | undefined;
  /**
   * The headers of `context.setHeader` that HTTP clients receive. `set-cookie` may be set several times, but fails a server
   * stream with `OUTPUT_INVALID`. A stream's headers are trailers, or the `metadata` of the event `end`. Default: none.
   */
  readonly responseHeaders?: readonly string[] | undefined;
  /** Maximum size of one JSON message of a request. Parsing it blocks the event loop. Default 1 MiB. */
  readonly messageBytesMax?: Size | undefined;
  /**
   * Maximum size of the body that feeds a client stream, or of a file that the browser client sends. Its other inputs, such as
   * the result of `pipeThrough`, count with their base64, and are not split at `messageBytesMax`. Default 64 MiB.
   */
  readonly uploadBytesMax?: Size | undefined;
  /** The longest silence on a stream of events or of the browser client. Keep it below the proxy's timeout. Default 15 s. */
  readonly keepAliveMs?: Duration | undefined;
  /**
   * How long `authenticate` may take, and an HTTP client may send or read nothing of a body. A reader gets it once per 512 KiB
   * sent, at most 8 times, because socket buffers hide its progress. Default 60 s.
   */
  readonly stallTimeoutMs?: Duration | undefined;
  /** Abort it at shutdown. Subscriptions then reconnect, to another gateway; other calls may finish. */
  readonly drainSignal?: AbortSignal | undefined;
  /** Receives the errors whose messages are withheld from HTTP clients. Default: `standardLogger`. */
  readonly logger?: Logger | undefined;
}

type User = string | null | undefined;

/** The options of a gateway, checked and with their defaults. */
export type GatewaySettings = ReturnType<typeof readSettings>;

/** @throws FlotillaError `OPTION_INVALID` */
export function readSettings(given: GatewayOptions) {
  // The gateway would be open to everybody if a misspelt `authenticate` were ignored.
  const options = READER.readStrictly(given);
  return {
    services: READER.argument('services', options.services),
    jobs: options.jobs ?? [],
    authenticate: options.authenticate,
    fairnessKey: options.fairnessKey,
    prefix: options.prefix ?? '',
    hosts: options.hosts ?? [],
    origins: options.origins ?? [],
    requestHeaders: options.requestHeaders ?? [],
    responseHeaders: options.responseHeaders ?? [],
    messageBytesMax: Number(options.messageBytesMax ?? 2 ** 20),
    uploadBytesMax: Number(options.uploadBytesMax ?? 64 * 2 ** 20),
    keepAliveMs: Number(options.keepAliveMs ?? 15_000),
    stallTimeoutMs: Number(options.stallTimeoutMs ?? 60_000),
    drainSignal: options.drainSignal,
    logger: guardedLogger(options.logger ?? standardLogger()),
  };
}

function listOf(what: string, isValid: (item: string) => boolean): OptionRule {
  const parse = (value: unknown): unknown => {
    if (!Array.isArray(value) || !value.every((item) => typeof item === 'string')) return undefined;
    const items = value.map((item) => item.toLowerCase());
    return items.every(isValid) ? items : undefined;
  };
  return { expected: `a list of ${what}`, parse };
}

const SIZE: OptionRule = {
  expected: SIZE_FORMS,
  parse: (value) => (parseSize(value) > 0 ? parseSize(value) : undefined),
};
const DURATION: OptionRule = {
  expected: `above 0 and at most 24 hours (${DURATION_FORMS})`,
  parse: (value) => (parseDuration(value) > 0 && parseDuration(value) <= 86_400_000 ? parseDuration(value) : undefined),
};
const HEADER_NAMES = listOf('header names that do not begin with flotilla- or connect-', (name) =>
  /^(?!flotilla-|connect-)[a-z\d][\w-]*$/.test(name),
);

const RULES = {
  services: {
    expected: 'a list with at least one service',
    parse: (value) => (Array.isArray(value) && value.length > 0 ? value : undefined),
  },
  jobs: {
    expected: 'a list of full method names, such as videos.transcode',
    parse: (value) => (Array.isArray(value) && value.every((name) => typeof name === 'string') ? value : undefined),
  },
  authenticate: OPTION.callback,
  fairnessKey: OPTION.callback,
  prefix: {
    expected: 'a path such as /rpc',
    parse: (value) => (typeof value === 'string' ? /^((?:\/[\w.~-]+)*)\/?$/.exec(value)?.[1] : undefined),
  },
  hosts: listOf('host names without a port, such as api.example.com', (host) => /^(?:\*|[\w.-]+)$/.test(host)),
  origins: listOf('origins without a path, such as https://app.example.com', (origin) =>
    /^(?:\*|[a-z][\w+.-]*:\/\/[^/*\s]+)$/.test(origin),
  ),
  requestHeaders: HEADER_NAMES,
  responseHeaders: HEADER_NAMES,
  messageBytesMax: SIZE,
  uploadBytesMax: SIZE,
  keepAliveMs: DURATION,
  stallTimeoutMs: DURATION,
  drainSignal: OPTION.signal,
  logger: {
    expected: 'a logger',
    parse: (value) => (typeof (value as Logger).warn === 'function' ? value : undefined),
  },
} satisfies Record<keyof GatewayOptions, OptionRule>;

const READER = new OptionReader('OPTION_INVALID', RULES);
