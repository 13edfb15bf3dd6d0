import { once } from 'node:events';
import type { MetadataUser } from '../../metadata/index.js';
import type { Drain } from '../drain.js';
import { enumeration, type Schema, text } from '../protobuf/schema.js';
import { type GrpcMethods, streaming, unary } from './method.js';
import { GrpcError, STATUS } from './status.js';

/**
 * gRPC's health service (https://github.com/grpc/grpc/blob/master/doc/health-checking.md). As in etcd, it knows only the server as
 * a whole, which counts as serving even without a leader: `/readyz` reports that.
 */
export function healthMethods(drain: Drain): GrpcMethods<MetadataUser> {
  return {
    '/grpc.health.v1.Health/Check': unary(Request, Response, ({ service }) => {
      if (service !== '') throw UNKNOWN;
      return { status: SERVING };
    }),
    '/grpc.health.v1.Health/Watch': streaming(Request, Response, async (stream) => {
      drain.endOnStart(stream);
      const { value } = await stream.requests().next();
      if (value === undefined) return;
      stream.send({ status: value.service === '' ? SERVING : SERVICE_UNKNOWN });
      if (!stream.signal.aborted) await once(stream.signal, 'abort');
    }),
  };
}

const Request = { service: text(1) } as const satisfies Schema;
const Response = {
  status: enumeration(1, ['UNKNOWN', 'SERVING', 'NOT_SERVING', 'SERVICE_UNKNOWN']),
} as const satisfies Schema;
const SERVING = 1;
const SERVICE_UNKNOWN = 3;
const UNKNOWN = new GrpcError(STATUS.notFound, 'unknown service');
