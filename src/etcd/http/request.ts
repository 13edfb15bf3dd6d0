import type { MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { STATUS } from '../grpc/status.js';
import type { BodyLimits } from './body.js';
import type { HttpExchange } from './exchange.js';
import type { HttpRoute } from './paths.js';

/** A request to the JSON gateway or to `/kv/`. */
export interface ApiRequest {
  readonly context: EtcdContext;
  readonly user: MetadataUser;
  readonly route: HttpRoute;
  readonly exchange: HttpExchange;
  readonly limits: BodyLimits;
  /** Call it first. @throws GrpcError when the credentials are not valid, or a leader is required and missing */
  admit(): Promise<void>;
  /** Call it before anything is changed. If it returns false, it has answered the request. */
  mayWrite(): boolean;
}

/** The HTTP status for each gRPC status, as in etcd's JSON gateway. */
export const HTTP_STATUS: Readonly<Record<number, number>> = {
  [STATUS.invalidArgument]: 400,
  [STATUS.outOfRange]: 400,
  [STATUS.failedPrecondition]: 400,
  [STATUS.unauthenticated]: 401,
  [STATUS.permissionDenied]: 403,
  [STATUS.notFound]: 404,
  [STATUS.alreadyExists]: 409,
  [STATUS.resourceExhausted]: 429,
  [STATUS.unimplemented]: 501,
  [STATUS.unavailable]: 503,
  [STATUS.deadlineExceeded]: 504,
};
/** The timeout of a call. */
export const TIMEOUT_MS = 10_000;
