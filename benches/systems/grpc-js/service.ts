import { type GrpcObject, loadPackageDefinition, type ServiceClientConstructor } from '@grpc/grpc-js';
import { fromJSON } from '@grpc/proto-loader';

/** A message with a single field, so that protobuf costs as little as possible. */
export interface Payload {
  readonly p: Buffer;
}

export interface StreamRequest {
  readonly messageBytes: number;
}

/** Defines the benchmark service, as if it were loaded from a .proto file. */
export function echoService(): ServiceClientConstructor {
  const loaded = loadPackageDefinition(
    fromJSON({
      nested: {
        bench: {
          nested: {
            Payload: { fields: { p: { type: 'bytes', id: 1 } } },
            StreamRequest: { fields: { messageBytes: { type: 'int32', id: 1 } } },
            Echo: {
              methods: {
                Call: { requestType: 'Payload', responseType: 'Payload', comment: '' },
                Sink: { requestType: 'Payload', requestStream: true, responseType: 'Payload', comment: '' },
                Stream: { requestType: 'StreamRequest', responseType: 'Payload', responseStream: true, comment: '' },
              },
            },
          },
        },
      },
    }),
  );
  return (loaded.bench as GrpcObject).Echo as ServiceClientConstructor;
}
