import type { Http2ServerRequest } from 'node:http2';
import type { Http2ServerResponse } from 'node:http2';
import type { IncomingMessage } from 'node:http';
import { KeyObject } from 'node:crypto';
import type { ServerOptions as ServerOptions_3 } from 'node:http';
import type { ServerResponse } from 'node:http';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import * as v from 'valibot';
import { X509Certificate } from 'node:crypto';

type Accepted<Raw, Parsed> = unknown extends Raw ? Parsed : IsSame<Raw, Parsed> extends true ? Parsed : Raw | Extract<Parsed, DeepReadonly<Raw>>;

interface AccessPolicy {
    may(peer: PeerIdentity, permission: string): boolean | undefined;
    onChange?(listener: () => void): () => void;
    onForbidden?(call: ForbiddenCall): void;
    readonly version: number;
}

interface AccessRule {
    readonly rights: readonly string[];
    readonly who: string;
}

class AccessRules {
    constructor(rules: readonly AccessRule[]);
    readonly all: readonly AccessRule[];
    includes(holder: Holder, other: Holder): boolean;
    may(holder: Holder, permission: string): boolean;
    ruleFor(input: Holder): AccessRule | undefined;
}

class AckDelay {
    isOverdue(): boolean;
    get isWaiting(): boolean;
    next(hasUnsent?: boolean, isInMessage?: boolean): 'nothing' | 'wait' | 'again' | 'send';
    onDatagram(bytes: number, mayWait: boolean): void;
    onNothingDelivered(): void;
    onSent(isInMessage?: boolean): void;
    onWholeMessage(): void;
    requestSend(): void;
}

const activitySchema: v.ObjectSchema<{
    readonly stats: v.ObjectSchema<{
        readonly id: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 64, undefined>]>;
        readonly role: v.PicklistSchema<["director", "worker"], undefined>;
        readonly uptimeMs: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly isDraining: v.BooleanSchema<undefined>;
        readonly connections: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly calls: v.ObjectSchema<{
            readonly control: v.ObjectSchema<{
                readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly started: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly failed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly handlerMs: v.ObjectSchema<{
                    readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                }, undefined>;
                readonly recentHandlerMs: v.ObjectSchema<{
                    readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                }, undefined>;
            }, undefined>;
            readonly data: v.ObjectSchema<{
                readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly started: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly failed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly handlerMs: v.ObjectSchema<{
                    readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                }, undefined>;
                readonly recentHandlerMs: v.ObjectSchema<{
                    readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                }, undefined>;
            }, undefined>;
            readonly bulk: v.ObjectSchema<{
                readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly started: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly failed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly handlerMs: v.ObjectSchema<{
                    readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                }, undefined>;
                readonly recentHandlerMs: v.ObjectSchema<{
                    readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                    readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                }, undefined>;
            }, undefined>;
        }, undefined>;
        readonly loopDelayMs: v.OptionalSchema<v.ObjectSchema<{
            readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly maxMs: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        }, undefined>, undefined>;
    }, undefined>;
    readonly startedWallMs: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
    readonly certificateNotAfterMs: v.OptionalSchema<v.NumberSchema<undefined>, undefined>;
    readonly issuerExpiry: v.OptionalSchema<v.ObjectSchema<{
        readonly kind: v.PicklistSchema<["root", "intermediate"], undefined>;
        readonly subject: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 256, undefined>]>;
        readonly notAfterMs: v.NumberSchema<undefined>;
    }, undefined>, undefined>;
    readonly transport: v.OptionalSchema<v.ObjectSchema<{
        readonly engine: v.OptionalSchema<v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 64, undefined>]>, undefined>;
        readonly whyNoQuic: v.OptionalSchema<v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 4096, undefined>]>, undefined>;
        readonly whyNoTcp: v.OptionalSchema<v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 4096, undefined>]>, undefined>;
        readonly tcpConnections: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly tcpPeers: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 64, undefined>]>, undefined>, v.MaxLengthAction<string[], 64, undefined>, v.ReadonlyAction<string[]>]>;
    }, undefined>, undefined>;
    readonly history: v.ObjectSchema<{
        readonly stepMs: v.SchemaWithPipe<readonly [v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, v.MinValueAction<number, 1, undefined>]>;
        readonly ageMs: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly control: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly data: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly bulk: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly failed: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly p50Ms: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly p99Ms: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly load: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly delayMs: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly controlBytes: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly dataBytes: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
        readonly bulkBytes: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 240, undefined>, v.ReadonlyAction<number[]>]>;
    }, undefined>;
    readonly methods: v.SchemaWithPipe<readonly [v.ArraySchema<v.ObjectSchema<{
        readonly method: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 255, undefined>]>;
        readonly failed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly buckets: v.SchemaWithPipe<readonly [v.ArraySchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>, v.MaxLengthAction<number[], 256, undefined>, v.ReadonlyAction<number[]>]>;
    }, undefined>, undefined>, v.MaxLengthAction<{
        method: string;
        failed: number;
        readonly buckets: readonly number[];
    }[], 2048, undefined>, v.ReadonlyAction<{
        method: string;
        failed: number;
        readonly buckets: readonly number[];
    }[]>]>;
    readonly groups: v.SchemaWithPipe<readonly [v.ArraySchema<v.ObjectSchema<{
        readonly group: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 255, undefined>]>;
        readonly work: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 64, undefined>]>;
        readonly durations: v.ObjectSchema<{
            readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        }, undefined>;
    }, undefined>, undefined>, v.MaxLengthAction<{
        group: string;
        work: string;
        durations: {
            count: number;
            p50Ms: number;
            p99Ms: number;
        };
    }[], 1024, undefined>, v.ReadonlyAction<{
        group: string;
        work: string;
        durations: {
            count: number;
            p50Ms: number;
            p99Ms: number;
        };
    }[]>]>;
    readonly paths: v.SchemaWithPipe<readonly [v.ArraySchema<v.ObjectSchema<{
        readonly to: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 64, undefined>]>;
        readonly roundTripMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>, undefined>;
        readonly missed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
    }, undefined>, undefined>, v.MaxLengthAction<{
        to: string;
        roundTripMs?: number | undefined;
        missed: number;
    }[], 256, undefined>, v.ReadonlyAction<{
        to: string;
        roundTripMs?: number | undefined;
        missed: number;
    }[]>]>;
}, undefined>;

interface Actor<State> {
    clear(): Promise<void>;
    readonly fencingToken: number;
    readonly key: string;
    save(state: State): Promise<void>;
    readonly state: State;
}

interface ActorCaller {
    service(service: never): unknown;
}

type ActorHandlers<M extends ActorMethods, State> = {
    readonly [Name in keyof M]: (actor: M[Name]['kind'] extends 'unary' ? Actor<State> : StreamingActor<State>, input: InputOf<M[Name]>, context: CallContext) => ReturnType<Handler<M[Name]>>;
};

type ActorMethods = Readonly<Record<string, MethodDefinition<'unary' | 'serverStream'>>>;

interface ActorOptions<M extends ActorMethods, State> {
    readonly actorsMax?: number | undefined;
    readonly copyState?: 'never' | 'onSave' | 'always' | undefined;
    readonly handlers: ActorHandlers<M, NoInfer<State>>;
    readonly handlerTimeoutMs?: Duration | undefined;
    readonly idleMs?: Duration | undefined;
    readonly keepChanges?: boolean | readonly NoInfer<keyof M & string>[] | undefined;
    readonly leaseMs?: Duration | undefined;
    readonly mailboxMax?: number | undefined;
    migrate?(stored: unknown, fromVersion: number, key: string): NoInfer<State> | Promise<NoInfer<State>>;
    readonly readOnly?: readonly NoInfer<keyof M & string>[] | undefined;
    readonly state: (key: string) => State;
    readonly store?: ActorStore | undefined;
    readonly streamGraceMs?: Duration | undefined;
    readonly version?: number | undefined;
}

interface ActorOwner {
    readonly isDraining: boolean;
    readonly shards: number;
    readonly version: number;
    readonly worker: string;
}

declare namespace actors {
    export {
        Actor,
        ActorHandlers,
        ActorOptions,
        ActorView,
        StreamingActor,
        ActorCaller,
        ActorMethods,
        ActorType,
        ActorTypeOptions,
        defineActor,
        KeyedInput,
        implementActor,
        ActorOwner,
        ActorStatus,
        ActorTypeStatus,
        inspectActor,
        inspectActorType,
        listActorTypes,
        ActorStore
    }
}
export { actors }

interface ActorStatus {
    readonly key: string;
    readonly owner: string | undefined;
    readonly shard: number;
    readonly stored: {
        readonly version: number;
        readonly sizeBytes: number;
        readonly state: unknown;
    } | undefined;
    readonly type: string;
}

interface ActorStore {
    load(key: string, token: number): Promise<Uint8Array | undefined>;
    save(key: string, state: Uint8Array | undefined, token: number): Promise<boolean>;
}

interface ActorType<M extends ActorMethods = ActorMethods> extends Service<KeyedMethods<M>> {
    at(client: ActorCaller, key: string): ServiceClient<M, ClusterCallOptions>;
}

interface ActorTypeOptions<M extends ActorMethods> {
    readonly resume?: {
        readonly [Name in keyof M]?: (input: SentInput<M[Name]>, last: OutputOf<M[Name]>) => SentInput<M[Name]>;
    };
}

interface ActorTypeStatus {
    readonly name: string;
    readonly owners: readonly ActorOwner[];
    readonly storedActors: number;
    readonly unownedShards: number;
}

interface ActorView<State> {
    changes(): AsyncIterable<State>;
    readonly key: string;
    readonly state: State;
}

function addToDenyList(dir: string, fingerprint: string, note?: string): boolean;

declare namespace admin {
    export {
        AccessRule,
        AccessRules,
        DeniedCertificate,
        KeyLimitUse,
        OPERATOR,
        AdminOptions,
        BackupStatus,
        ClusterAdmin,
        ClusterMember_2 as ClusterMember,
        ClusterStatus,
        DirectorAnswer,
        DirectorClient,
        GroupMember,
        GroupStatus,
        MembershipChange,
        MetadataStatus,
        NodeAnswer,
        QueueStatus,
        WaitingGroup,
        connectDirectors,
        BackupHeader,
        RecoveredGroup,
        RecoveryOptions,
        RecoveryReport,
        recoverCluster,
        restoreBackup,
        verifyBackup,
        AuditEntry,
        LongPacketsStatus,
        NodeStats,
        DataDirUser,
        EntryRange,
        GroupInspection,
        GroupRepair,
        inspectLog,
        LogInspection,
        LogProblem,
        RepairOptions,
        RepairReport,
        repairLog,
        SegmentInspection,
        SnapshotInspection
    }
}
export { admin }

interface AdminOptions extends Pick<CallOptions, 'signal'> {
    readonly group?: number | undefined;
    readonly timeoutMs?: number | undefined;
}

interface Alive {
    readonly address: SocketAddress;
    readonly id: NodeId;
    readonly incarnation: number;
    readonly tags: Tags;
    readonly type: 'alive';
}

const ANSWERS: {
    readonly put: 'put';
    readonly delete: 'delete';
    readonly range: 'range';
    readonly txn: 'txn';
    readonly grantLease: 'lease';
    readonly openLease: 'lease';
    readonly createLease: 'lease';
    readonly keepAlive: 'lease';
    readonly timeToLive: 'lease';
    readonly revokeLease: 'revoked';
    readonly expireLeases: 'expired';
    readonly compact: 'compacted';
};

type AnyMethod = MethodDefinition;

type AskedConsistency = Consistency | 'default';

type AskOptions = Pick<CallOptions, 'timeoutMs' | 'signal'>;

interface AttachedImplementation extends Implementation {
    attach(host: WorkerHost): Attachment;
    readonly rights: readonly string[];
}

interface Attachment {
    close(): void | Promise<void>;
    drain(timeoutMs: number): Promise<void>;
    readonly handlers?: Implementation['handlers'];
    metrics?(): readonly Metric[];
    ready?(): Promise<void>;
    readonly servesWhileDraining?: boolean;
    start(): void;
}

const ATTEMPT_OUTCOMES: readonly ['succeeded', 'failed', 'rejected', 'aborted', 'lost', 'cancelled'];

interface AuditEntry {
    readonly fingerprint: string;
    readonly from: string;
    readonly input?: unknown;
    readonly node: string;
    readonly result: string;
    readonly right?: unknown;
    readonly time: string;
    readonly times?: number;
    readonly what: string;
    readonly who: string;
}

class BackgroundCompressor {
    accepts(sizeBytes: number): boolean;
    compress(plain: Buffer, algorithm: CompressionAlgorithm): Promise<Buffer | undefined>;
}

interface BackoffOptions {
    readonly baseMs: number;
    // @deprecated
    readonly factor?: number | undefined;
    readonly maxMs: number;
}

interface BackupHeader {
    readonly clusterId: string;
    readonly release?: string | undefined;
    readonly revision: number;
}

interface BackupStatus {
    readonly failure?: {
        readonly director: string;
        readonly atMs: number;
        readonly message: string;
    };
    readonly intervalMs: number;
    readonly last?: {
        readonly director: string;
        readonly atMs: number;
        readonly sizeBytes: number;
    };
}

declare namespace balancing {
    export {
        Candidate,
        connectWorkerRegistry,
        DirectoryOptions,
        eligible,
        PickContext,
        parseFilter,
        SelectOptions,
        Strategy,
        Usability,
        WorkerRegistry,
        STRATEGY_NAMES,
        WorkerChange
    }
}
export { balancing }

interface BatchContext extends Pick<CallContext, 'method' | 'deadline' | 'remainingMs' | 'signal' | 'drainSignal' | 'client'> {
    readonly calls: readonly CallContext[];
}

function batched<In, Out, RawIn = unknown, RawOut = unknown>(options: MethodOptions<In, Out, RawIn, RawOut> & Pick<BatchSettings, 'sizeMax'> & Partial<BatchSettings>): MethodDefinition<'unary', In, Out, RawIn, RawOut> & {
    readonly batch: BatchSettings;
};

interface BatchedSocket {
    readonly batch: DatagramBatch;
    readonly socket: DatagramSocket;
}

interface BatchHost {
    readonly clientFor: (context: CallContext) => CallContext['client'];
    readonly clock: Clock;
    readonly onFree: () => void;
}

type BatchResults<Out> = readonly (Out | Error | PromiseLike<Out | Error>)[];

interface BatchSettings {
    readonly sizeMax: number;
    readonly waitMs: number;
}

function bidiStream<In, Out, RawIn = unknown, RawOut = unknown>(options?: MethodOptions<In, Out, RawIn, RawOut>): MethodDefinition<'bidiStream', In, Out, RawIn, RawOut>;

type Brand<T, Name extends string> = T & {
    readonly __brand: Name;
};

declare namespace browser {
    export {
        defineActor,
        BrowserCallOptions,
        BrowserClient,
        BrowserClientOptions,
        createClient,
        GatewayError,
        parseMessage,
        stringifyMessage,
        ErrorOf,
        isDeclaredError,
        withErrors,
        batched,
        bidiStream,
        clientStream,
        defineService,
        serverStream,
        unary,
        unchecked,
        withRequest
    }
}
export { browser }

interface BrowserCallOptions {
    readonly headers?: Readonly<Record<string, string>> | undefined;
    readonly onInterrupted?: ((error: GatewayError) => void) | undefined;
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
}

interface BrowserClient {
    service<M extends Methods>(service: Service<M>): ServiceClient<M, BrowserCallOptions>;
}

interface BrowserClientOptions extends BrowserCallOptions {
    readonly fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined;
    readonly url?: string | undefined;
}

class BufferAccount {
    constructor(budget: BufferBudget, owner: BufferOwner, onClose: () => void);
    bytes: number;
    change(bytes: number): void;
    close(): void;
    countHidden(receivedBytes: number, readBytes: number, sentBytes: number): void;
    evict(bytesMax: number): void;
    keep(bytes: number): boolean;
    keptBytes: number;
    get peer(): string;
}

class BufferBudget {
    constructor(bytesMax: number);
    readonly bytesMax: number;
    evictions: number;
    give(fingerprint: string, bytes: number): void;
    get isFull(): boolean;
    makeRoom(): void;
    open(owner: BufferOwner): BufferAccount;
    take(fingerprint: string, bytes: number): boolean;
    usedBytes: number;
}

interface BufferOwner {
    readonly peer: {
        readonly fingerprint: string;
    } | undefined;
    refuse(reason: CloseReason): void;
}

class ByteWriter {
    constructor(initialBytes?: number);
    append(value: Uint8Array): void;
    byte(value: number): void;
    clear(): void;
    copyOut(): Buffer;
    data(value: Uint8Array): void;
    latin1(value: string): void;
    get length(): number;
    restart(): void;
    setUint32LE(at: number, value: number): void;
    text(value: string): void;
    truncate(length: number): void;
    uint(value: number): void;
    uint16BE(value: number): void;
    uint32BE(value: number): void;
    uint32LE(value: number): void;
    utf8(value: string, sizeBytes: number): void;
    view(): Buffer;
}

interface CallContext {
    readonly deadline: number | undefined;
    readonly drainSignal?: AbortSignal | undefined;
    readonly earlyData: boolean;
    readonly fairnessKey?: string | undefined;
    readonly headers: Headers_2;
    heartbeat(intervalMs: number): boolean;
    readonly method: string;
    readonly peer: CallPeer;
    readonly protocol?: 'quic' | 'tcp' | undefined;
    remainingMs(): number | undefined;
    readonly remote: SocketAddress;
    setHeader(name: string, value: string): void;
    readonly signal: AbortSignal;
    readonly unsentBytes: number;
    readonly values: Map<unknown, unknown>;
}

interface CallCount {
    count: number;
}

interface CallCounters {
    callsShed: number;
    hedges: number;
    rescues: number;
    retries: number;
    retriesDenied: number;
}

interface Caller<Options extends CallOptions = CallOptions> {
    bidiStream(method: MethodRef, inputs: Messages, options?: Options): AsyncIterable<unknown>;
    clientStream(method: MethodRef, inputs: Messages, options?: Options): Promise<unknown>;
    serverStream(method: MethodRef, input: unknown, options?: Options): AsyncIterable<unknown>;
    unary(method: MethodRef, input: unknown, options?: Options): Promise<unknown>;
}

type CallKind = 'users' | 'streams' | 'cluster' | 'following';

interface CallOptions {
    readonly compress?: boolean | number | undefined;
    readonly context?: CallContext | undefined;
    readonly headers?: Headers_2 | undefined;
    readonly idempotent?: boolean | undefined;
    readonly onHeaders?: ((headers: Headers_2) => void) | undefined;
    readonly priority?: TrafficClass | undefined;
    readonly queueTimeoutMs?: number | undefined;
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
    readonly waitForReady?: boolean | undefined;
}

interface CallPeer extends PeerIdentity {
    demand(permission: string): void;
    may(permission: string): boolean;
}

class CallSlots {
    constructor(limits: ServerLimits);
    count(by: 1 | -1, peer: PeerCalls, kind: CallKind, trafficClass: TrafficClass): void;
    countHandler(by: 1 | -1, trafficClass: TrafficClass): void;
    countWaiting(by: 1 | -1, peer: PeerCalls): void;
    join(fingerprint: string): PeerCalls;
    leave(peer: PeerCalls): void;
    of(trafficClass: TrafficClass): number;
    peerOf(fingerprint: string): PeerCalls;
    reached(peer: PeerCalls, kind: CallKind, trafficClass: TrafficClass): string | undefined;
    total: number;
}

class CallStopper {
    constructor(clock: Clock);
    stop(calls: Iterable<StoppableCall>, error: RpcError): void;
}

interface CampaignOptions {
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
    readonly ttlMs?: number | undefined;
}

interface Candidate {
    readonly capacity: number;
    readonly hash: number;
    readonly latencyMs: number;
    readonly othersLoad: number;
    readonly outstanding: number;
    readonly usability: Usability;
    readonly weight: number;
    readonly zone: string | undefined;
}

interface CertificateInfo {
    readonly addresses: readonly string[];
    readonly authority: boolean;
    readonly dnsNames: readonly string[];
    readonly fingerprint: string;
    readonly identity: {
        readonly role: NodeRole;
        readonly id: NodeId;
    } | undefined;
    readonly issuer: string;
    readonly notAfterMs: number;
    readonly notBeforeMs: number;
    readonly organizations: readonly string[];
    readonly subject: string;
}

type CertificatePurpose = 'server' | 'client';

interface CertificateTemplate {
    readonly authority: boolean;
    readonly key: KeyObject;
    readonly names: readonly SubjectName[];
    readonly notAfterMs: number;
    readonly notBeforeMs: number;
    readonly organizations?: readonly string[];
    readonly subject: string;
}

declare namespace certs {
    export {
        addToDenyList,
        CertificateInfo,
        DevelopmentCa,
        ensureNodeCertificate,
        InitCertificatesOptions,
        InitializedFile,
        initCertificates,
        NodeCertificateFiles,
        NodeCertificateOptions,
        readCertificate,
        readDenyList,
        removeFromDenyList
    }
}
export { certs }

const changeReplySchema: v.ObjectSchema<{
    readonly groups: v.ArraySchema<v.ObjectSchema<{
        readonly group: v.NumberSchema<undefined>;
        readonly leader: v.OptionalSchema<v.StringSchema<undefined>, undefined>;
        readonly index: v.OptionalSchema<v.NumberSchema<undefined>, undefined>;
        readonly unchanged: v.OptionalSchema<v.StringSchema<undefined>, undefined>;
    }, undefined>, undefined>;
}, undefined>;

interface ChannelCounters {
    connectFailures: number;
    connects: number;
    earlyData: number;
    resumed: number;
    retries: number;
    rotations: number;
}

interface ChannelLease {
    readonly channel: NodeChannel;
    release(): void;
}

interface ChannelOptions extends Pick<ChannelOptions_2, 'endpoint' | 'target' | 'identity' | 'clock' | 'random' | 'logger' | 'interceptors' | 'loadShedding' | 'discardOnAbort' | 'closeUnreadInput'> {
    readonly bulkEndpoint?: (StreamEndpoint & Partial<Pick<Endpoint, 'datagrams'>>) | undefined;
    readonly classTimeoutsMs?: Partial<Record<TrafficClass, number>> | undefined;
    readonly compatibility?: Compatibility | undefined;
    readonly compression?: Partial<CompressionPolicy> | undefined;
    readonly connectionAgeMsMax?: number | undefined;
    readonly connectionStreamsMax?: number | undefined;
    readonly lanes?: number | undefined;
    readonly messageBytesMax?: number | undefined;
    readonly reconnect?: BackoffOptions | undefined;
    readonly retry?: Partial<RetryOptions> | undefined;
    readonly silenceMs?: number | undefined;
    readonly timeoutMs?: number | undefined;
}

interface ChannelOptions_2 {
    readonly allCalls?: CallCount | undefined;
    readonly bulkEndpoint?: StreamEndpoint | undefined;
    readonly classTimeoutsMs: Readonly<Record<TrafficClass, number>>;
    readonly clock: Clock;
    readonly closeUnreadInput?: 'later' | 'immediately' | 'never' | undefined;
    readonly compression: CompressionPolicy;
    readonly connectionAgeMsMax: number;
    readonly connectionStreamsMax: number;
    readonly discardOnAbort?: boolean | undefined;
    readonly endpoint: Endpoint;
    readonly identity: {
        readonly id: NodeId;
        readonly role: NodeRole;
    };
    readonly interceptors?: readonly ClientInterceptor[] | undefined;
    readonly lanes: number;
    readonly loadShedding?: boolean | undefined;
    readonly logger: Logger;
    readonly messageBytesMax: number;
    readonly random: Random;
    readonly reconnect: BackoffOptions;
    readonly resolve?: ((name: string) => Promise<readonly string[]>) | undefined;
    readonly retry: RetryOptions;
    readonly silenceMs: number;
    readonly target: ConnectTarget;
    readonly unreadStreamsMax: {
        readonly main: number;
        readonly bulk: number;
    };
}

class ChannelPool {
    constructor(open: OpenChannel, clock: Clock);
    acquire(target: ChannelTarget): ChannelLease;
    ask(target: ChannelTarget, method: MethodRef, input: unknown, options: CallOptions): Promise<unknown>;
    readonly clock: Clock;
    close(): Promise<void>;
    isConnected(target: ChannelTarget): boolean;
    use<Result>(target: ChannelTarget, work: (channel: NodeChannel) => Promise<Result>): Promise<Result>;
}

type ChannelState = 'idle' | 'connecting' | 'ready' | 'unavailable' | 'closed';

interface ChannelTarget {
    readonly address: SocketAddress;
    readonly id: NodeId | undefined;
    readonly role: NodeRole;
}

function checkKvHistory(history: readonly KvOperation[], options?: LinearizabilityOptions): KvHistoryResult;

function checkLinearizable<State, Input, Output>(operations: readonly Operation<Input, Output>[], model: SequentialModel<State, Input, Output>, options?: LinearizabilityOptions): LinearizabilityResult<Input, Output>;

function childrenOf(job: Job, options?: JobChildrenOptions): Promise<readonly JobStatus[]>;

class ClassLatency {
    readonly bulk: LatencyHistogram;
    readonly control: LatencyHistogram;
    readonly data: LatencyHistogram;
    merge(other: ClassLatency): void;
    snapshot(): ClassLatencySummary;
    subtract(earlier: ClassLatency): void;
}

interface ClassLatencySummary {
    readonly bulk: LatencySummary;
    readonly control: LatencySummary;
    readonly data: LatencySummary;
}

class ClassScheduler extends TrafficClassScheduler {
    constructor(options?: Partial<SchedulerOptions>);
}

declare namespace client {
    export {
        FlotillaError,
        RpcError,
        ClusterClient,
        ClusterClientOptions,
        batched,
        bidiStream,
        ClusterCallOptions,
        clientStream,
        defineService,
        ErrorOf,
        InputOf,
        isDeclaredError,
        OutputOf,
        reopenable,
        ServiceClient,
        serverStream,
        unary,
        unchecked,
        withErrors,
        withRequest
    }
}
export { client }

interface ClientGroups extends Omit<WorkerGroups, 'lease' | 'gossip'> {
    // @deprecated (undocumented)
    gossip?: Options['gossip'];
    // @deprecated (undocumented)
    lease?: Options['lease'];
}

interface ClientHello {
    readonly identity: PeerIdentity;
    readonly offersEarlyData: boolean;
    readonly ticket: Ticket | undefined;
}

type ClientInterceptor<Options extends CallOptions = CallOptions> = (next: ClientInvoke<Options>) => ClientInvoke<Options>;

type ClientInvoke<Options extends CallOptions = CallOptions> = (request: ClientRequest<Options>) => Promise<unknown> | AsyncIterable<unknown>;

type ClientMethod<D, Options> = D extends MethodDefinition<'unary', infer In, infer Out, infer RawIn> ? (input: Accepted<RawIn, In>, options?: Options) => Promise<Out> : D extends MethodDefinition<'serverStream', infer In, infer Out, infer RawIn> ? (input: Accepted<RawIn, In>, options?: Options) => AsyncIterable<Out> : D extends MethodDefinition<'clientStream', infer In, infer Out, infer RawIn> ? (inputs: SentStream<D, Accepted<RawIn, In>>, options?: Options) => Promise<Out> : D extends MethodDefinition<'bidiStream', infer In, infer Out, infer RawIn> ? (inputs: SentStream<D, Accepted<RawIn, In>>, options?: Options) => AsyncIterable<Out> : never;

interface ClientOfNode {
    readonly client: ClusterClient;
    readonly isReady: boolean;
    ready(): Promise<ClusterClient>;
}

interface ClientRequest<Options extends CallOptions = CallOptions> {
    readonly input: unknown;
    readonly method: MethodRef;
    readonly options: Options;
}

interface ClientStats extends CallCounters {
    readonly directorConnected: boolean;
    readonly latencyMs: ClassLatencySummary;
    readonly waiting: number;
    readonly workers: readonly WorkerStats[];
}

function clientStream<In, Out, RawIn = unknown, RawOut = unknown>(options?: MethodOptions<In, Out, RawIn, RawOut> & {
    readonly bufferBytesMax?: number;
}): MethodDefinition<'clientStream', In, Out, RawIn, RawOut>;

interface Clock {
    defer?(run: () => void): void;
    idleMs?(): number;
    nowMs(): number;
    setTimer(delayMs: number, fire: () => void, options?: {
        readonly unref?: boolean;
    }): Timer;
    wallMs(): number;
}

interface CloseReason {
    readonly by: 'local' | 'peer' | 'timeout' | 'transport';
    readonly code: number;
    readonly message: string;
    readonly reason: Reason;
    readonly wasOpen: boolean;
}

class Cluster implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    get addresses(): readonly string[];
    addWorker(options?: Partial<WorkerOptions>): Promise<Worker>;
    client(options?: Partial<ClusterClientOptions>): Promise<ClusterClient>;
    close(): Promise<void>;
    readonly directors: readonly Director[];
    static local(options: LocalClusterOptions): Promise<Cluster>;
    tls(role: NodeRole, id: string): Promise<NodeTls>;
    get workers(): readonly Worker[];
}

class ClusterAdmin {
    constructor(director: DirectorCaller);
    accessRules(options?: RequestOptions): Promise<AccessRules>;
    addDirector(id: string, address?: string, options?: AdminOptions): Promise<MembershipChange>;
    backup(options?: Pick<CallOptions, 'signal' | 'timeoutMs'>): AsyncIterable<Uint8Array>;
    demoteDirector(id: string, options?: AdminOptions): Promise<MembershipChange>;
    deniedCertificates(options?: RequestOptions): Promise<readonly DeniedCertificate[]>;
    denyCertificate(fingerprint: string, note?: string, options?: RequestOptions): Promise<void>;
    keyLimits(options?: RequestOptions): Promise<readonly KeyLimitUse[]>;
    promoteDirector(id: string, options?: AdminOptions): Promise<MembershipChange>;
    reach(options?: RequestOptions): Promise<readonly Reach[]>;
    readmitCertificate(fingerprint: string, options?: RequestOptions): Promise<void>;
    removeDirector(id: string, options?: AdminOptions): Promise<MembershipChange>;
    rotateGossipKeys(options?: RequestOptions): Promise<{
        readonly version: number;
    }>;
    rotateTicketKeys(options?: RequestOptions): Promise<void>;
    setAccess(who: string, rights: readonly string[] | undefined, options?: RequestOptions): Promise<void>;
    setKeyLimit(prefix: string, input: Pick<KeyLimitUse, 'bytesMax' | 'keysMax'>, options?: RequestOptions): Promise<void>;
    transferLeadership(id: string, options?: AdminOptions): Promise<MembershipChange>;
    tune(changes: Readonly<Record<string, number | string | boolean | null>>, options?: RequestOptions): Promise<void>;
    tuned(options?: RequestOptions): Promise<Readonly<Record<string, unknown>>>;
}

interface ClusterCallOptions extends CallOptions {
    readonly fairnessKey?: string | undefined;
    readonly filter?: string | undefined;
    readonly hashKey?: string | undefined;
    readonly hedgeAfterMs?: number | undefined;
}

class ClusterClient implements Caller<ClusterCallOptions>, AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    readonly admin: ClusterAdmin;
    bidiStream(method: MethodRef, inputs: Messages, options?: ClusterCallOptions): AsyncIterable<unknown>;
    callAllWorkers(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<WorkerResult[]>;
    callWorker(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<unknown>;
    clientStream(method: MethodRef, inputs: Messages, options?: ClusterCallOptions): Promise<unknown>;
    close(): Promise<void>;
    static connect(options: ClusterClientOptions): Promise<ClusterClient>;
    drain(options?: DrainOptions): Promise<boolean>;
    members(options?: ClusterCallOptions): Promise<readonly ClusterMember_2[]>;
    get metadata(): Metadata;
    metrics(): readonly Metric[];
    readonly registry: WorkerRegistry;
    serverStream(method: MethodRef, input: unknown, options?: ClusterCallOptions): AsyncIterable<unknown>;
    service<M extends Methods>(service: Service<M>): ServiceClient<M, ClusterCallOptions>;
    stats(): ClientStats;
    status(options?: ClusterCallOptions): Promise<ClusterStatus>;
    unary(method: MethodRef, input: unknown, options?: ClusterCallOptions): Promise<unknown>;
    workers(filter?: string): readonly WorkerRecord[];
}

interface ClusterClientOptions extends DirectoryOptions {
    readonly interceptors?: readonly ClientInterceptor<ClusterCallOptions>[] | undefined;
    readonly slowStartMs?: number | undefined;
    readonly timeoutMs?: number | undefined;
    readonly warmConnections?: boolean | number | undefined;
}

interface ClusterKey {
    readonly hint: number;
    readonly secret: Uint8Array;
}

interface ClusterMember {
    readonly address: SocketAddress;
    readonly health: number;
    readonly id: NodeId;
    readonly incarnation: number;
    readonly isSelf: boolean;
    readonly missedProbes: number;
    readonly otherAddress: SocketAddress | undefined;
    readonly phi: number;
    readonly role: NodeRole | undefined;
    readonly roundTripMs: number | undefined;
    readonly state: MemberState;
    readonly tags: Tags;
}

interface ClusterMember_2 {
    readonly address: string;
    readonly health?: number | undefined;
    readonly id: string;
    readonly liveness?: 'alive' | 'suspected' | 'failed' | undefined;
    readonly methods: readonly string[];
    readonly role: NodeRole;
    readonly state: WorkerState;
    readonly tags: Readonly<Record<string, string>>;
    readonly unready?: string | undefined;
    readonly version?: string | undefined;
}

interface ClusterMemberEvent {
    readonly atMs: number;
    readonly member: ClusterMember;
    readonly type: MemberEventType;
}

interface ClusterStatus {
    readonly address: string;
    readonly backups?: BackupStatus | undefined;
    readonly certificateNotAfterMs?: number | undefined;
    readonly clusterId?: string | undefined;
    readonly counters: Readonly<Record<string, number>>;
    readonly disk?: {
        readonly freeBytes: number;
        readonly sizeBytes: number;
    } | undefined;
    readonly ejections?: readonly {
        readonly worker: string;
        readonly client: string;
        readonly atMs: number;
    }[] | undefined;
    readonly expiredWorkers?: readonly string[] | undefined;
    readonly featureLevel?: number | undefined;
    readonly groups: readonly GroupStatus[];
    readonly id: string;
    readonly inFlight: number;
    readonly issuerExpiry?: NodeActivity['issuerExpiry'];
    readonly jobObstacles?: JobObstacles | undefined;
    readonly leaseMs: number;
    readonly longPackets?: LongPacketsStatus | undefined;
    readonly lostWorkers?: readonly {
        readonly id: string;
        readonly address: string;
        readonly agoMs: number;
        readonly rejection?: string;
    }[] | undefined;
    readonly metadata?: MetadataStatus | undefined;
    readonly missing?: readonly {
        readonly method: string;
        readonly calls: number;
    }[] | undefined;
    readonly queues?: readonly QueueStatus[] | undefined;
    readonly registry: {
        readonly epoch: string;
        readonly revision: number;
        readonly watchers: number;
    };
    readonly segmentation?: string | undefined;
    readonly servesEtcd?: boolean | undefined;
    readonly tagQueues?: readonly QueueStatus[] | undefined;
    readonly transport?: NodeActivity['transport'];
    readonly uptimeMs: number;
    readonly version: string;
    readonly waitingGroups?: readonly WaitingGroup[] | undefined;
    readonly wallMs?: number | undefined;
    readonly workers: {
        readonly active: number;
        readonly draining: number;
    };
}

class CoalescedDatagrams {
    end(message: Buffer, start: number): number;
    foreignPrefixBytes: number;
    runEnd(message: Buffer, start: number, end: number): number;
}

type CommandPriority = 'urgent' | 'high' | 'normal' | 'low';

type CommandSettle = Settle<Uint8Array>;

type Comparison = {
    readonly range?: KeyRange;
} & ({
    readonly target: 'version' | 'createRevision' | 'modRevision' | 'lease';
    readonly key: string;
    readonly operator: Operator;
    readonly operand: number;
} | {
    readonly target: 'value';
    readonly key: string;
    readonly operator: Operator;
    readonly operand: Uint8Array;
} | {
    readonly target: 'exists';
    readonly key: string;
    readonly operand: boolean;
});

const COMPATIBILITIES: readonly ['0.3', '0.4', '0.5', '0.6'];

type Compatibility = (typeof COMPATIBILITIES)[number];

class CompleteRpcChannel implements Caller {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(options: ChannelOptions_2);
    begin(method: MethodRef, input: unknown, options: CallOptions | undefined, settle: Settle): void;
    bidiStream(method: MethodRef, inputs: Messages, options?: CallOptions): AsyncIterable<unknown>;
    clientStream(method: MethodRef, inputs: Messages, options?: CallOptions): Promise<unknown>;
    close(): Promise<void>;
    connect(): void;
    get counters(): Readonly<ChannelCounters>;
    drain(options?: {
        readonly timeoutMs?: number | undefined;
    }): Promise<boolean>;
    get earlyData(): boolean;
    // @deprecated (undocumented)
    get heardMs(): number;
    get hello(): HelloAck | undefined;
    get inFlight(): number;
    // @deprecated
    keepOpen(untilMs: number): void;
    readonly latency: ClassLatency;
    latencyEwmaMs: number;
    onReplaced(listener: () => void): () => void;
    onSilence(sinceMs: number): void;
    onState(listener: (state: ChannelState) => void): () => void;
    get peerDraining(): boolean;
    peerLoad: number;
    ready(timeoutMs: number): Promise<void>;
    reconnect(): void;
    get resumed(): boolean;
    rttMs(): number;
    serverStream(method: MethodRef, input: unknown, options?: CallOptions): AsyncIterable<unknown>;
    get state(): ChannelState;
    readonly target: string;
    unary(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown>;
}

class CompleteRpcServer {
    constructor(options: ServerOptions);
    accept(connection: Connection): ConnectionHandler;
    // @deprecated (undocumented)
    readonly access: AccessPolicy;
    // @deprecated
    readonly announcedMethods: readonly string[];
    // @deprecated (undocumented)
    readonly bulkPort: () => number | undefined;
    // @deprecated (undocumented)
    readonly clientFor: NonNullable<ServerOptions['clientFor']>;
    // @deprecated (undocumented)
    readonly clock: Clock;
    close(): void;
    // @deprecated (undocumented)
    readonly compression: CompressionPolicy | undefined;
    // @deprecated (undocumented)
    readonly compressor: ServerOptions['compressor'];
    get connectionCount(): number;
    // @deprecated
    connectionsOf(fingerprint: string): number;
    // @deprecated (undocumented)
    countCall(by: 1 | -1, trafficClass: TrafficClass): void;
    readonly counters: ServerCounters;
    // @deprecated
    countFailure(trafficClass: TrafficClass): void;
    // @deprecated
    countHandler(by: 1 | -1, trafficClass: TrafficClass): void;
    drain(options: {
        readonly timeoutMs: number;
    }): Promise<boolean>;
    draining: boolean;
    readonly handlerLatency: ClassLatency;
    // @deprecated (undocumented)
    readonly heldReplies: {
        sendUnclaimed: () => void;
    };
    // @deprecated (undocumented)
    readonly identity: ServerOptions['identity'];
    get inFlight(): number;
    inFlightOf(trafficClass: TrafficClass): number;
    // @deprecated (undocumented)
    readonly limits: ServerLimits;
    linger(lingerMs: number, endMs: number): Promise<void>;
    // @deprecated
    get load(): number;
    // @deprecated (undocumented)
    readonly logger: Logger;
    // @deprecated (undocumented)
    readonly methods: MethodTable;
    // @deprecated (undocumented)
    readonly nowMs: () => number;
    // @deprecated (undocumented)
    readonly places: CallSlots;
    // @deprecated (undocumented)
    readonly requestMemory: ServerOptions['requestMemory'];
    // @deprecated
    sampleTimes(): number;
    startDraining(): void;
    // @deprecated (undocumented)
    readonly stopper: CallStopper;
}

interface Compression {
    readonly aboveBytes: number;
    readonly algorithm: CompressionAlgorithm;
}

type CompressionAlgorithm = 'deflate-raw' | 'gzip';

interface CompressionPolicy extends Compression {
    readonly streamsAboveBytes: number;
}

declare namespace config {
    export {
        ConfigFile,
        loadConfigFile,
        mergeOptions,
        OPTION_DOCS,
        OptionDoc,
        PRESET_NAMES,
        PRESETS,
        parseConfig
    }
}
export { config }

interface ConfigFile {
    readonly options: Options;
    readonly preset: PresetName | undefined;
}

interface ConflictEvent {
    readonly atMs: number;
    readonly id: NodeId;
    readonly kind: 'id' | 'address';
    readonly known: SocketAddress;
    readonly other: SocketAddress;
    readonly otherId: NodeId;
    readonly type: 'conflict';
}

type CongestionControl = 'cubic' | 'reno' | 'bbr';

function connectDirectors(options: DirectoryOptions): Promise<DirectorClient>;

interface Connection {
    close(code: number, reason: string): void;
    readonly datagramSize?: DatagramSize | undefined;
    readonly earlyData: boolean;
    readonly heardMs?: number;
    readonly initiator: boolean;
    keepOpen?(untilMs: number): void;
    readonly local: SocketAddress;
    readonly longPackets?: boolean | undefined;
    openStream(trafficClass: TrafficClass, handler: StreamHandler, options?: {
        readonly unidirectional?: boolean;
        readonly mayBecomeBulk?: boolean;
    }): Stream | undefined;
    readonly peer: PeerIdentity | undefined;
    readonly protocol?: 'quic' | 'tcp';
    readonly remote: SocketAddress;
    readonly resumed: boolean;
    rttMs(): number;
    readonly state: ConnectionState;
    streamsLeft?(): StreamsLeft;
    readonly unsentBytes: number;
    whyNotOpen?(waitedMs: number): string;
}

interface ConnectionHandler {
    onClosed(connection: Connection, reason: CloseReason): void;
    onOpen(connection: Connection): void;
    onStream(connection: Connection, stream: Stream): StreamHandler;
    onWornOut?(connection: Connection): void;
}

type ConnectionState = 'connecting' | 'early' | 'open' | 'closed';

interface ConnectTarget {
    readonly address: SocketAddress;
    readonly earlyData?: boolean | undefined;
    readonly id?: NodeId | undefined;
    readonly role: NodeRole;
}

function connectWorkerRegistry(options: DirectoryOptions): Promise<WorkerRegistry>;

type Consistency = 'linearizable' | 'lease' | 'eventual';

class ContextClient implements Caller<ClusterCallOptions> {
    constructor(node: ClientOfNode, context: CallContext);
    bidiStream(method: MethodRef, inputs: Messages, options?: ClusterCallOptions): AsyncGenerator<unknown>;
    callAllWorkers(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<WorkerResult[]>;
    callWorker(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<unknown>;
    clientStream(method: MethodRef, inputs: Messages, options?: ClusterCallOptions): Promise<unknown>;
    get metadata(): Metadata;
    serverStream(method: MethodRef, input: unknown, options?: ClusterCallOptions): AsyncGenerator<unknown>;
    service<M extends Methods>(service: Service<M>): ServiceClient<M, ClusterCallOptions>;
    unary(method: MethodRef, input: unknown, options?: ClusterCallOptions): Promise<unknown>;
}

class CostAccount {
    constructor(clock: Clock, cpu: CpuTime);
    begin(): number;
    end(startMs: number, bytes: number, segmentBytes?: number): boolean;
}

class CpuTime {
    constructor(measure: () => CpuUsage);
    begin(nowMs: number, sampleAgeMsMax: number): void;
    ownMs(nowMs: number): number;
    workOf(tookMs: number, nowMs: number): number;
}

interface CpuUsage {
    readonly cpuMs: number;
    readonly waitedMs: number;
}

function createClient(options?: BrowserClientOptions): BrowserClient;

function createEndpoint(options: EndpointOptions): Promise<NodeEndpoint & {
    readonly identity: PeerIdentity;
    reloadTls(): Promise<boolean>;
}>;

function createFileSessionStore(file: string, options: FileSessionStoreOptions): FileSessionStore;

function createGateway(client: ClusterClient, options: GatewayOptions): FetchHandler;

function createMemoryNetwork(options?: Partial<MemoryNetworkOptions>): MemoryNetwork;

function createMemorySessionStore(): SessionStore;

function createQuicEndpoint(options: QuicEndpointOptions): Promise<QuicEndpoint>;

interface CredentialTexts {
    readonly ca: string;
    readonly cert: string;
    readonly key: string;
}

interface CurrentJob {
    readonly attempt: number;
    readonly id: string;
    readonly isLastAttempt: boolean;
}

type DataDirUser = Pick<ProcessName, 'pid' | 'host'>;

class DatagramBatch {
    constructor(socket: DatagramBatch['socket'], counters: EndpointCounters);
    add(size: number): boolean;
    flush(): boolean;
    next(host: string, port: number, segmentBytes: number): Buffer;
    rest(countMax: number): Buffer | undefined;
}

interface DatagramChannel {
    send(bytes: Uint8Array, to: SocketAddress): void;
}

type DatagramHandler<Connection> = (connection: Connection, datagram: Buffer, isLast: boolean, segmentBytes: number) => void;

class DatagramInbox<Connection extends {
    readonly peerQueue: PeerQueue;
}> {
    constructor(clock: Clock, budget: LoopBudget, handle: DatagramHandler<Connection>, isBulk?: boolean);
    add(connection: Connection, datagram: Buffer, isLast: boolean, segmentBytes?: number): boolean;
    isShortIteration: boolean;
    queueOf(fingerprint: string): PeerQueue;
    readonly unauthenticated: PeerQueue;
}

type DatagramListener = (datagrams: Buffer, host: string, port: number, isLast: boolean, segmentBytes: number) => boolean;

interface DatagramOptions {
    readonly bytesMax: number;
    readonly prefixBytes?: number | undefined;
}

type DatagramReceiver = (bytes: Uint8Array, from: SocketAddress) => void;

interface DatagramSize {
    readonly bytes: number;
    readonly bytesMax: number;
    readonly isSettled: boolean;
}

class DatagramSocket {
    readonly address: SocketAddress;
    static bind(listen: SocketAddress, settings: SocketSettings): Promise<DatagramSocket>;
    bindAddress(host: string): Promise<DatagramSocket | undefined>;
    readonly buffers: SocketBuffers;
    close(): Promise<void>;
    readonly coalesced: CoalescedDatagrams;
    cuts(host: string, segmentBytes: number): boolean;
    readonly family: 4 | 6;
    isBlocked(): boolean;
    literal(host: string): string | undefined;
    onDatagram(budget: LoopBudget, listener: DatagramListener, onError: (error: Error) => void): void;
    get queuedBytes(): number;
    resolve(host: string): Promise<string>;
    readonly segmentation: 'on' | string;
    send(size: number, host: string, port: number, segmentBytes?: number): boolean;
    sendBuffer: Buffer<ArrayBuffer>;
    sendBytes(bytes: Uint8Array, host: string, port: number, sent: (error: Error | null) => void): void;
    unref(): void;
}

function declaredError<D extends MethodErrors, Code extends keyof D['declaredErrors'] & RpcCode>(method: D, code: Code, message: string, options: Omit<RpcErrorOptions, 'reason' | 'details'> & {
    readonly details: DetailsOf<D['declaredErrors'][Code]>;
}): RpcError;

type DeepReadonly<T> = unknown extends T ? T : T extends (...parameters: never[]) => unknown ? T : {
    readonly [Key in keyof T]: DeepReadonly<T[Key]>;
};

function defineActor<const M extends ActorMethods>(name: string, methods: M, options?: ActorTypeOptions<M>): ActorType<M>;

function defineService<const M extends Methods>(name: string, methods: M): Service<M>;

class DelayedAcks {
    constructor(clock: Clock);
    add(connection: WaitingConnection): void;
}

interface DeleteOp {
    readonly range: KeyRange;
    readonly returnPrevious: boolean;
    readonly type: 'delete';
}

interface DeleteOptions extends WriteOptions {
    readonly returnPrevious?: boolean | undefined;
}

interface DeleteReply {
    readonly deleted: number;
    readonly previous: readonly KeyValue[];
    readonly type: 'delete';
}

interface DeleteResult {
    readonly deleted: number;
    readonly previous: readonly MetadataEntry[];
    readonly revision: number;
}

type DeniedCertificate = v.InferOutput<typeof deniedSchema>;

const deniedSchema: v.ObjectSchema<{
    readonly fingerprint: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.RegexAction<string, "a SHA-256 fingerprint in lower case">]>;
    readonly note: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 1024, undefined>]>;
}, undefined>;

type DetailsOf<Schema> = Schema extends StandardSchemaV1<infer Details, unknown> ? Exclude<Details, undefined> : never;

class DevelopmentCa {
    readonly certPem: string;
    static create(options: {
        readonly dir: string;
        readonly days?: number;
        readonly replace?: boolean;
    }): Promise<DevelopmentCa>;
    static ephemeral(days?: number, keyPem?: string): Promise<DevelopmentCa>;
    issue(options: IssueOptions): Promise<IssuedCertificate>;
    issued(certificate: X509Certificate): boolean;
    readonly keyPem: string;
    static load(dir: string): DevelopmentCa;
    get notAfterMs(): number;
    sign(template: CertificateTemplate): Promise<string>;
}

class Director implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    get address(): SocketAddress;
    // @deprecated
    begin(): Promise<void>;
    close(): Promise<void>;
    get clusterId(): string;
    get dashboardUrl(): string | undefined;
    drain(options?: DrainOptions): Promise<boolean>;
    get etcdAddress(): SocketAddress | undefined;
    readonly failed: Promise<FlotillaError>;
    group(id: number): ReplicatedGroup;
    groupStarted(id: number, options?: {
        readonly timeoutMs?: number;
    }): Promise<ReplicatedGroup>;
    get httpAddress(): string | undefined;
    get id(): NodeId;
    isDenied(fingerprint: string): boolean;
    get keyring(): GossipNode['keyring'] | undefined;
    membership(): Promise<GossipNode | undefined>;
    get metadata(): Metadata;
    metadataHash(): {
        readonly appliedIndex: number;
        readonly hash: string;
    };
    metrics(): readonly Metric[];
    nodeStats(): NodeStats;
    notReady(): string | undefined;
    static start(options: DirectorOptions): Promise<Director>;
    status(): ClusterStatus;
    workers(): readonly WorkerRecord[];
}

type DirectorAnswer = {
    readonly address: string;
} & ({
    readonly ok: true;
    readonly status: ClusterStatus;
} | {
    readonly ok: false;
    readonly error: RpcError;
});

interface DirectorCaller extends Pick<Caller, 'unary' | 'serverStream'> {
    repeatable(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown>;
}

class DirectorClient implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: DirectorClientDependencies);
    admin(address: string): ClusterAdmin;
    close(): Promise<void>;
    members(options: AskOptions): Promise<readonly ClusterMember_2[]>;
    get metadata(): Metadata;
    nodes(options: AskOptions, known?: readonly ClusterMember_2[]): Promise<NodeAnswer[]>;
    reach(members: readonly ClusterMember_2[], timeoutMs: number): Promise<readonly Reach[]>;
    reports(members: readonly ClusterMember_2[], options: AskOptions): Promise<NodeReport[]>;
    status(address: string, options: AskOptions): Promise<ClusterStatus>;
    statuses(options: StatusesOptions): Promise<DirectorAnswer[]>;
}

interface DirectorClientDependencies {
    readonly channels: ChannelPool;
    readonly clock: Clock;
    readonly directors: readonly SocketAddress[];
    readonly dispose: () => Promise<void>;
    readonly openMetadata: () => Metadata;
}

type DirectorHttpOption = string | (Exclude<HttpOption, string> & {
    readonly metadata?: MetadataAccess | undefined;
    readonly actionToken?: string | undefined;
});

class DirectorLocator {
    constructor(deps: LocatorDependencies, first?: number);
    askOthers(leaderless: readonly SocketAddress[]): Promise<number>;
    get current(): SocketAddress | undefined;
    find(failures: number, signal: AbortSignal): Promise<SocketAddress>;
    learn(named: readonly string[]): void;
    list(): readonly SocketAddress[];
    named(): readonly SocketAddress[];
    next(): SocketAddress;
    get size(): number;
    suggest(named: readonly string[]): number;
    toString(): string;
    use(address: SocketAddress): void;
}

interface DirectorOptions extends Options {
    readonly advertise?: string | undefined;
    readonly advertiseBulkPort?: number | undefined;
    readonly audit?: ((entry: AuditEntry) => void) | undefined;
    readonly bulkPort?: number | undefined;
    readonly dataDir?: string | undefined;
    readonly etcd?: string | undefined;
    readonly etcdHttpWrites?: boolean | undefined;
    readonly etcdTls?: EtcdTlsOptions | undefined;
    readonly groups?: readonly UserGroup[] | undefined;
    readonly heartbeatMs?: number | undefined;
    readonly http?: DirectorHttpOption | undefined;
    readonly id?: string | undefined;
    readonly interceptors?: readonly ServerInterceptor[] | undefined;
    readonly join?: string | readonly string[] | undefined;
    readonly listen: string;
    readonly logger?: Logger | undefined;
    readonly operators?: readonly string[] | undefined;
    readonly peers?: Peers | ((own: string) => Promise<Peers>) | undefined;
    readonly services?: readonly Implementation[] | undefined;
    readonly ticketRotationMs?: number | undefined;
    readonly tls: TlsOptions;
}

interface DirectoryOptions extends ClientGroups {
    readonly connectTimeoutMs?: number | undefined;
    readonly directors: string | readonly string[];
    readonly listen?: string | undefined;
    readonly logger?: Logger | undefined;
    readonly sessions?: string | SessionStore | undefined;
    readonly strategy?: StrategyName | Strategy | undefined;
    readonly tls: TlsOptions;
    readonly zone?: string | undefined;
}

interface DiskFile {
    close(): Promise<void>;
    read(position: number, size: number): Promise<Buffer>;
    readInto(bytes: Uint8Array, position: number): Promise<number>;
    sizeBytes(): Promise<number>;
    sync(done: Done): void;
    truncate(sizeBytes: number): Promise<void>;
    write(bytes: Uint8Array, position: number, done: Done): void;
    writeDurably(bytes: Uint8Array, position: number, done: Done): void;
}

type Done = (error: Error | undefined) => void;

interface DrainOptions {
    readonly timeoutMs?: Duration | undefined;
}

type Duration = number | `${number}${DurationUnit}` | `${number}${DurationUnit}${string}${DurationUnit}`;

type DurationUnit = 'ms' | 's' | 'm' | 'h' | 'd' | 'w';

function eligible(candidate: Candidate, context: PickContext): boolean;

interface Endpoint extends StreamEndpoint {
    datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel;
    readonly trust?: {
        readonly denied: ReadonlySet<string>;
    } | undefined;
}

class EndpointCounters {
    bulkBytesReceived: number;
    bulkBytesSent: number;
    bytesReceived: number;
    bytesSent: number;
    connectionsAccepted: number;
    connectionsClosed: number;
    connectionsOpened: number;
    connectionsRefused: number;
    connectionsStalled: number;
    controlBytesReceived: number;
    controlBytesSent: number;
    dataBytesReceived: number;
    dataBytesSent: number;
    datagramsCut: number;
    datagramsJoined: number;
    datagramsReceived: number;
    datagramsSent: number;
    droppedAddressMismatch: number;
    droppedMalformed: number;
    droppedOverBudget: number;
    droppedOverLimit: number;
    droppedSmallInitial: number;
    droppedUnknownConnection: number;
    droppedUnreadable: number;
    foreignDropped: number;
    foreignReceived: number;
    foreignSent: number;
    fragmentsReceived: number;
    fragmentsSent: number;
    handshakesEarlyData: number;
    handshakesFailed: number;
    handshakesFull: number;
    handshakesResumed: number;
    packetsLost: number;
    resetsReceived: number;
    resetsSent: number;
    retriesSent: number;
    transferWaits: number;
    versionNegotiationsSent: number;
}

abstract class EndpointCredentials {
    protected constructor(source: TlsOptions, clock: Clock, logger: Logger, material: TlsMaterial, ticketKey: Uint8Array);
    protected abstract adopt(material: TlsMaterial): Promise<void>;
    readonly certificates: PeerCertificates;
    get chain(): string;
    denyAlso(fingerprints: readonly string[]): void;
    protected effectiveTicketKey(input: TlsMaterial): Uint8Array;
    get identity(): PeerIdentity;
    get issuerExpiry(): IssuerExpiry | undefined;
    protected readonly logger: Logger;
    protected material: TlsMaterial;
    reload(): Promise<boolean>;
    readonly reloadIntervalMs: number;
    protected abstract sealTicketsWith(key: Uint8Array): void;
    get sessionOwner(): string;
    setTicketKey(key: Uint8Array): void;
    get trust(): PeerTrust;
    protected use(material: TlsMaterial): void;
}

interface EndpointNetwork extends PacketNetwork {
    readonly clock: Clock;
    datagram(from: SocketAddress, to: SocketAddress, bytes: Uint8Array): void;
    defer(run: () => void): void;
    hello(client: MemoryConnection, hello: ClientHello): void;
    readonly options: MemoryNetworkOptions;
    remove(endpoint: MemoryEndpoint): void;
    resolve(address: SocketAddress): SocketAddress;
}

interface EndpointOptions extends Omit<QuicEndpointOptions, 'transport'> {
    readonly transport?: (TransportOptions_2 & {
        readonly protocol?: 'auto' | 'quic' | 'tcp';
    }) | undefined;
}

interface EndpointProcess extends Clock {
    defer(run: () => void): void;
    receive(run: () => void): void;
}

class EndpointTimers {
    constructor(clock: Clock);
    after(delayMs: number, run: () => void): void;
    cancel(): void;
    every(intervalMs: number, run: () => void): void;
}

interface Engine {
    configure(settings: NativeSettings): NativeConfig;
    readonly name: EngineName;
    retry(scid: Uint8Array, dcid: Uint8Array, newId: Uint8Array, token: Uint8Array, out: Buffer): number;
}

type EngineName = 'addon' | 'matrixai';

function ensureNodeCertificate(options: NodeCertificateOptions): Promise<NodeCertificateFiles>;

interface EntryRange {
    readonly firstIndex: number;
    readonly firstTerm: number;
    readonly lastIndex: number;
    readonly lastTerm: number;
}

interface ErrorFields {
    readonly details?: unknown;
    readonly failureId?: string | undefined;
    readonly maybeExecuted: boolean;
    readonly reason: RpcReason;
    readonly retryable: boolean;
    readonly retryAfterMs?: number | undefined;
}

type ErrorOf<D extends MethodErrors> = {
    [Code in keyof D['declaredErrors']]-?: {
        readonly code: Code;
        readonly reason: 'APPLICATION';
        readonly message: string;
        readonly details: DetailsOf<D['declaredErrors'][Code]>;
    };
}[keyof D['declaredErrors']];

type ErrorSchemas = {
    readonly [Code in RpcCode]?: StandardSchemaV1;
};

type ErrorsOf<D> = D extends MethodErrors<infer Schemas> ? MethodErrors<Schemas> : unknown;

interface EtcdTlsOptions {
    readonly allowsAnonymous?: boolean | undefined;
    readonly certFile?: string | undefined;
    readonly clientCaFile?: string | undefined;
    readonly keyFile?: string | undefined;
}

type EventOf<T extends MembershipEventType> = MembershipEvent extends infer E ? E extends {
    readonly type: infer Types;
} ? T extends Types ? E : never : never : never;

interface EventOptions {
    readonly queueMax?: number | undefined;
    readonly signal?: AbortSignal | undefined;
}

class EventTrace {
    constructor(keptMax?: number);
    count: number;
    hash(): string;
    record(line: string): void;
    tail(): string[];
}

type Exposed = Service | string;

interface FailedAttempt {
    readonly maybeExecuted: boolean;
    readonly message: string;
    readonly node: string | undefined;
    readonly reason: RpcReason;
}

type FetchHandler = (request: Request) => Promise<Response>;

interface FieldMetadata extends FieldText {
    readonly allowed: string;
    readonly kind: 'duration' | 'size' | 'integer' | 'ratio' | 'choice' | 'flag' | 'text';
}

interface FieldText {
    readonly defaultText?: string;
    readonly larger?: string;
    readonly smaller?: string;
    readonly what: string;
}

class FileSessionStore implements SessionStore {
    constructor(file: string, options: FileSessionStoreOptions);
    delete(key: string): void;
    flush(): void;
    get(key: string): Uint8Array | undefined;
    set(key: string, session: Uint8Array): void;
}

interface FileSessionStoreOptions {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly writeDelayMs?: number;
}

interface FileSystem {
    create(name: string): Promise<DiskFile>;
    link(from: string, to: string): Promise<void>;
    list(): Promise<readonly string[]>;
    open(name: string): Promise<DiskFile>;
    openToRead(name: string): Promise<ReadableFile>;
    readonly path: string;
    read(name: string): Promise<Buffer>;
    remove(name: string): Promise<void>;
    rename(from: string, to: string): Promise<void>;
    syncDirectory(): Promise<void>;
}

type Filter = (tags: Tags_2) => boolean;

function fixedLatency(ms: number): Latency;

class FixedQueue<T> {
    constructor();
    clear(): void;
    get length(): number;
    peek(): T | undefined;
    push(item: T): void;
    shift(): T | undefined;
}

class FlotillaError extends Error {
    constructor(code: Reason, message: string, options?: {
        cause?: unknown;
    });
    readonly code: Reason;
    readonly name: string;
}

interface FollowUpContext {
    readonly clock: Clock;
    readonly isBulk: boolean;
    readonly lastLossMs: Map<NodeId, number>;
}

interface ForbiddenCall {
    readonly error: RpcError;
    readonly method: string;
    readonly peer: PeerIdentity;
    readonly remote: SocketAddress;
}

function formatAddress(address: SocketAddress): string;

function formatInitializedFile(result: InitializedFile): string;

function formatMetrics(...nodes: readonly MeasuredNode[]): Promise<string>;

type Frame =
/** STREAM. `opens` is true for the first frame of a stream. The receiver owns `data`. */
    {
    readonly type: 'stream';
    readonly id: number;
    readonly opens: boolean;
    readonly data: Buffer;
    readonly fin: boolean;
}
/** RESET_STREAM. */
| {
    readonly type: 'reset';
    readonly id: number;
    readonly opens: boolean;
    readonly code: number;
}
/** STOP_SENDING. */
| {
    readonly type: 'stop';
    readonly id: number;
    readonly opens: boolean;
    readonly code: number;
}
/** ACK. `bytes` of stream data have left the congestion window. */
| {
    readonly type: 'acknowledged';
    readonly bytes: number;
}
/** MAX_STREAM_DATA. The handler has consumed `bytes`. */
| {
    readonly type: 'consumed';
    readonly id: number;
    readonly bytes: number;
}
/** MAX_STREAMS. `count` streams opened by the frame's receiver have ended. */
| {
    readonly type: 'streamsEnded';
    readonly kind: StreamKind;
    readonly count: number;
}
/** CONNECTION_CLOSE. */
| {
    readonly type: 'close';
    readonly code: number;
    readonly message: string;
}
/** The server's first flight. `resumed` is true if it accepted the ticket. */
| {
    readonly type: 'serverHello';
    readonly resumed: boolean;
    readonly ticket: Uint8Array;
}
/** The client's last flight. Over TCP, also the greeting with which the server answers it. */
| {
    readonly type: 'finished';
}
/** The server does not accept the connection. */
| {
    readonly type: 'refused';
    readonly message: string;
    readonly reason: Reason;
};

interface FullShare {
    readonly bytes: number;
    readonly largest?: MethodJobs | undefined;
    readonly shareBytes: number;
    readonly submitter: string;
}

class GatewayError extends Error {
    constructor(code: RpcCode, message: string, fields: ErrorFields, options?: ErrorOptions);
    readonly code: RpcCode;
    readonly details?: unknown;
    readonly failureId?: string | undefined;
    readonly maybeExecuted: boolean;
    readonly name = "GatewayError";
    readonly reason: RpcReason;
    readonly retryable: boolean;
    readonly retryAfterMs?: number | undefined;
}

interface GatewayOptions {
    readonly authenticate?: ((request: Request, method: string) => User | Promise<User>) | undefined;
    readonly drainSignal?: AbortSignal | undefined;
    readonly fairnessKey?: ((request: Request, user: string | undefined) => string | null | undefined) | undefined;
    readonly hosts?: readonly string[] | undefined;
    readonly jobs?: readonly string[] | undefined;
    readonly keepAliveMs?: Duration | undefined;
    readonly logger?: Logger | undefined;
    readonly messageBytesMax?: Size | undefined;
    readonly origins?: readonly string[] | undefined;
    readonly prefix?: string | undefined;
    readonly requestHeaders?: readonly string[] | undefined;
    readonly responseHeaders?: readonly string[] | undefined;
    readonly services: readonly Exposed[];
    readonly stallTimeoutMs?: Duration | undefined;
    readonly strictJson?: boolean | undefined;
    readonly uploadBytesMax?: Size | undefined;
}

class GossipNode {
    // @deprecated
    constructor(init: GossipNodeOptions);
    get awareness(): number;
    close(): void;
    get counters(): {
        core: Readonly<{
            probes: number;
            probesFailed: number;
            indirectProbes: number;
            relayed: number;
            relaysRefused: number;
            nacksSent: number;
            suspicions: number;
            refutations: number;
            conflicts: number;
            membersRefused: number;
            incarnationsRefused: number;
            stalls: number;
        }> & {
            datagrams: number;
            bytes: number;
            exchanges: number;
            fallbacks: number;
        };
        datagrams: {
            sent: number;
            received: number;
            bytesSent: number;
            bytesReceived: number;
            undecodable: number;
            overLimit: number;
            malformed: number;
            misdirected: number;
            opened: number;
            replayed: number;
            sealed: number;
            stale: number;
            unopened: number;
        };
        lanes: {
            exchanges: number;
            exchangesFailed: number;
            probes: number;
            probesFailed: number;
            overLimit: number;
        };
    };
    events(input?: EventOptions): AsyncIterableIterator<MembershipEvent>;
    get id(): NodeId;
    get isPartitionSuspected(): boolean;
    join(seeds: readonly SocketAddress[], input?: JoinOptions): Promise<void>;
    readonly keyring: GossipNodeOptions['keyring'];
    leave(): Promise<void>;
    get liveCount(): number;
    // @deprecated
    meet(workers: readonly NodeAddress[]): void;
    member(id: NodeId): ClusterMember | undefined;
    members(): ClusterMember[];
    on<T extends MembershipEventType>(type: T, listener: (event: EventOf<T>) => void): () => void;
    onEvent(listener: (event: MembershipEvent) => void): () => void;
    readonly options: GossipOptions;
    // @deprecated
    readonly service: Implementation;
    setTags(tags: Tags): void;
}

interface GossipNodeOptions {
    readonly address: SocketAddress;
    readonly channels: ChannelPool;
    readonly clock: Clock;
    readonly clockToleranceMs: number;
    readonly clusterId: string;
    readonly endpoint: Pick<Endpoint, 'datagrams'>;
    readonly id: NodeId;
    readonly keyring: Keyring;
    readonly known?: readonly Alive[] | undefined;
    readonly knowsDenied?: (() => boolean) | undefined;
    readonly logger: Logger;
    readonly options: GossipOptions;
    readonly random: Random;
    readonly role: NodeRole;
    readonly tags?: Tags | undefined;
}

interface GossipOptions {
    readonly awarenessMax: number;
    readonly datagramBytesMax: number;
    readonly fallbackProbes: boolean;
    readonly forgetAfterMs: number;
    readonly gossipIntervalMs: number;
    readonly gossipNodes: number;
    readonly gossipToTheDeadMs: number;
    readonly indirectChecks: number;
    readonly leaveTimeoutMs: number;
    readonly nacks: boolean;
    readonly partitionHoldMs: number;
    readonly partitionMembersMin: number;
    readonly partitionPolicy: PartitionPolicy;
    readonly partitionShare: number;
    readonly partitionWindowMs: number;
    readonly phiThreshold: number;
    readonly probeIntervalMs: number;
    readonly probeTimeoutMs: number;
    readonly pushPullIntervalMs: number;
    readonly reclaimAfterMs: number;
    readonly reconnectIntervalMs: number;
    readonly retransmitMult: number;
    readonly stallToleranceMs: number;
    readonly suspicionMaxTimeoutMult: number;
    readonly suspicionMult: number;
}

type GroupId = Brand<number, 'GroupId'>;

interface GroupInspection {
    readonly directory: string;
    readonly entries: EntryRange | undefined;
    readonly group: number;
    readonly hardState: HardState | undefined;
    readonly problems: readonly LogProblem[];
    readonly segments: readonly SegmentInspection[];
    readonly snapshots: readonly SnapshotInspection[];
    readonly spare: {
        readonly files: number;
        readonly sizeBytes: number;
    };
}

interface GroupMember {
    readonly address?: string | undefined;
    readonly id: number;
    readonly isCaughtUp?: boolean | undefined;
    readonly match?: number | undefined;
    readonly node: string;
    readonly role: 'voter' | 'learner' | 'joining' | 'leaving';
    readonly silentMs?: number | undefined;
}

interface GroupRepair {
    readonly action: 'none' | 'cut' | 'discarded' | 'refused';
    readonly directory: string;
    readonly group: number;
    readonly movedTo?: string;
    readonly problems: readonly LogProblem[];
}

interface GroupStatus {
    readonly appliedIndex: number;
    readonly commitIndex: number;
    readonly counters: Readonly<Record<string, number>>;
    readonly durableLag: number;
    readonly id: number;
    readonly isDiskFull: boolean;
    readonly lastIndex: number;
    readonly leader?: string | undefined;
    readonly members: readonly GroupMember[];
    readonly name: string;
    readonly role: string;
    readonly snapshotIndex: number;
    readonly term: number;
}

type Handler<D> = D extends MethodDefinition<'unary', infer In, infer Out, unknown, infer RawOut> ? D extends {
    readonly batch: BatchSettings;
} ? (inputs: In[], context: BatchContext) => BatchResults<Accepted<RawOut, Out>> | PromiseLike<BatchResults<Accepted<RawOut, Out>>> : (input: In, context: CallContext) => Accepted<RawOut, Out> | PromiseLike<Accepted<RawOut, Out>> : D extends MethodDefinition<'serverStream', infer In, infer Out, unknown, infer RawOut> ? (input: In, context: CallContext) => AsyncIterable<Accepted<RawOut, Out>> | Iterable<Accepted<RawOut, Out>> : D extends MethodDefinition<'clientStream', infer In, infer Out, unknown, infer RawOut> ? (inputs: ReceivedStream<D, In>, context: CallContext) => Accepted<RawOut, Out> | Promise<Accepted<RawOut, Out>> : D extends MethodDefinition<'bidiStream', infer In, infer Out, unknown, infer RawOut> ? (inputs: ReceivedStream<D, In>, context: CallContext) => AsyncIterable<Accepted<RawOut, Out>> : never;

type Handlers<M extends Methods> = {
    readonly [Name in keyof M]: Handler<M[Name]>;
};

class HandlerTimer {
    durationMs(startedMs: number, clock: Pick<Clock, 'nowMs'>): number;
}

interface HandshakeContext {
    readonly certificates: PeerCertificates;
    readonly clock: Clock;
    readonly counters: EndpointCounters;
    readonly options: TransportOptions;
    readonly peerCosts: PeerCosts;
    readonly sessions: SessionCache;
    readonly trust: PeerTrust;
}

interface HardState {
    readonly commit: LogIndex;
    readonly term: Term;
    readonly vote: MemberId | undefined;
}

type Headers_2 = Readonly<Record<string, string>>;

interface Heap {
    collectYoung(): void;
    externalBytes(): number;
}

interface HelloAck {
    readonly bulkPort: number | undefined;
    readonly draining: boolean;
    readonly features: readonly string[];
    readonly id: NodeId;
    readonly messageBytesMax: number;
    readonly methods: readonly string[];
    readonly role: NodeRole;
    readonly version: number;
}

interface Holder {
    readonly id: string;
    readonly organizations?: readonly string[];
    readonly role: NodeRole;
}

declare namespace http {
    export {
        Exposed,
        createGateway,
        FetchHandler,
        userOf,
        SERVER_OPTIONS,
        toNodeListener,
        GatewayOptions
    }
}
export { http }

interface HttpAccess {
    readonly host: string;
    readonly isDenied?: ((fingerprint: string) => boolean) | undefined;
    readonly token?: string | undefined;
}

interface HttpEndpointOptions extends Omit<HttpAccess, 'host'> {
    readonly listen: string;
    readonly logger: Logger;
    readonly node: NodeView;
    readonly pages?: HttpPages | undefined;
    readonly tls?: TlsOptions | undefined;
}

type HttpOption = string | Pick<HttpEndpointOptions, 'listen' | 'token' | 'isDenied'>;

interface HttpPages {
    answer(request: IncomingMessage, response: ServerResponse, path: string): Promise<void>;
    has(path: string): boolean;
    isPublic(path: string): boolean;
}

function implement<M extends Methods>(service: Service<M>, handlers: Handlers<M>): Implementation;

function implementActor<M extends ActorMethods, State>(type: ActorType<M>, options: ActorOptions<M, State>): AttachedImplementation;

interface Implementation {
    readonly handlers: Readonly<Record<string, UntypedHandler>>;
    readonly service: Service;
}

declare namespace index {
    export {
        BatchContext,
        BatchSettings,
        batched,
        bidiStream,
        CallContext,
        CallPeer,
        ClientMethod,
        clientStream,
        reopenable,
        unchecked,
        untilDraining,
        withRequest,
        defineService,
        Handler,
        Handlers,
        Headers_2 as Headers,
        Implementation,
        InputOf,
        implement,
        MethodDefinition,
        MethodKind,
        MethodOptions,
        Methods,
        OutputOf,
        Service,
        ServiceClient,
        serverStream,
        unary,
        declaredError,
        ErrorOf,
        isDeclaredError,
        MethodErrors,
        withErrors,
        Cluster,
        LocalClusterOptions,
        Director,
        DirectorOptions,
        Peers,
        UserGroup,
        AttachedImplementation,
        inProcesses,
        inThreads,
        onRunnerExit,
        ProcessOptions,
        Readiness,
        ReadinessOptions,
        readiness,
        ThreadOptions,
        Worker,
        WorkerCounters,
        WorkerOptions,
        ClusterClient,
        ClusterClientOptions,
        ClientStats,
        ContextClient,
        WorkerResult,
        WorkerStats,
        EtcdTlsOptions,
        HttpOption,
        VERSION,
        formatMetrics,
        MeasuredNode,
        Metric,
        Sample as MetricSample,
        WorkerMethod,
        WorkerRecord,
        WorkerState,
        ClusterMember as GossipMember,
        ClusterMemberEvent as GossipMemberEvent,
        EventOptions as MembershipEventOptions,
        GossipNode,
        MembershipEvent,
        MembershipEventType,
        CampaignOptions,
        DeleteOptions,
        DeleteResult,
        KeySelector,
        LockOptions,
        Metadata,
        MetadataCallOptions,
        MetadataElection,
        MetadataEntry,
        MetadataEvent,
        MetadataEventBatch,
        MetadataLeadership,
        MetadataLease,
        MetadataLock,
        MetadataValue,
        MetadataWatch,
        PutOptions,
        PutResult,
        RangeKeysOptions,
        RangeResult,
        ReadOptions,
        Transaction,
        TransactionResult,
        TxnCondition,
        TxnOperation,
        TxnOperationResult,
        WatchKeysOptions,
        WriteOptions,
        Consistency,
        Caller,
        CallOptions,
        ClientInterceptor,
        ClientInvoke,
        ClientRequest,
        ClusterCallOptions,
        MethodRef,
        ServerInterceptor,
        UntypedHandler,
        FailedAttempt,
        FlotillaError,
        Reason,
        REASONS,
        RPC_CODES,
        RpcCode,
        RpcError,
        RpcErrorOptions,
        RpcReason,
        SetupReason,
        Filter,
        Tags_2 as Tags,
        StrategyName,
        Duration,
        Size,
        Compatibility,
        Options,
        PresetName,
        ensureNodeCertificate,
        NodeCertificateFiles,
        NodeCertificateOptions,
        TlsFiles,
        TlsOptions,
        TlsPem,
        formatAddress,
        NodeId,
        NodeRole,
        nodeId,
        PeerIdentity,
        parseAddress,
        SocketAddress,
        CommandSettle,
        GroupId,
        LeadershipView,
        LogIndex,
        ProposeOptions,
        ReplicatedGroup,
        StateMachine,
        Clock,
        Logger,
        Random,
        silentLogger,
        Timer,
        TrafficClass,
        WorkerRegistration,
        AccessRule,
        AccessRules,
        AdminOptions,
        AuditEntry,
        BackupHeader,
        BackupStatus,
        ClusterAdmin,
        ClusterMember_2 as ClusterMember,
        ClusterStatus,
        connectDirectors,
        DataDirUser,
        DeniedCertificate,
        DirectorAnswer,
        DirectorClient,
        EntryRange,
        GroupInspection,
        GroupMember,
        GroupRepair,
        GroupStatus,
        inspectLog,
        KeyLimitUse,
        LogInspection,
        LogProblem,
        LongPacketsStatus,
        MembershipChange,
        MetadataStatus,
        NodeAnswer,
        NodeStats,
        OPERATOR,
        recoverCluster,
        RecoveredGroup,
        RecoveryOptions,
        RecoveryReport,
        repairLog,
        RepairOptions,
        RepairReport,
        restoreBackup,
        SegmentInspection,
        SnapshotInspection,
        verifyBackup,
        WaitingGroup,
        Candidate,
        connectWorkerRegistry,
        DirectoryOptions,
        eligible,
        parseFilter,
        PickContext,
        SelectOptions,
        Strategy,
        STRATEGY_NAMES,
        Usability,
        WorkerChange,
        WorkerRegistry,
        addToDenyList,
        CertificateInfo,
        DevelopmentCa,
        initCertificates,
        InitCertificatesOptions,
        InitializedFile,
        readCertificate,
        readDenyList,
        removeFromDenyList,
        ConfigFile,
        loadConfigFile,
        mergeOptions,
        OPTION_DOCS,
        OptionDoc,
        parseConfig,
        PRESET_NAMES,
        PRESETS,
        letHeapGrow,
        LogLevel,
        standardLogger,
        StandardLoggerOptions,
        startWatchdog,
        systemClock,
        systemRandom,
        WatchdogOptions,
        ChannelCounters,
        ChannelOptions,
        ChannelState,
        ClassLatency,
        ClassLatencySummary,
        ClassScheduler,
        Connection,
        createFileSessionStore,
        createMemorySessionStore,
        createQuicEndpoint,
        Endpoint,
        LatencyHistogram,
        LatencySummary,
        QuicEndpointOptions,
        RpcChannel,
        RpcServer,
        SchedulerOptions,
        ServerCounters,
        ServerLimits,
        ServerOptions_2 as ServerOptions,
        SessionStore,
        TransportOptions_2 as TransportOptions,
        formatInitializedFile,
        workerCertificateId,
        PRESET_TEXTS,
        DrainOptions
    }
}
export { index }

function initCertificates(options: InitCertificatesOptions): Promise<InitializedFile[]>;

interface InitCertificatesOptions {
    readonly clients?: number;
    readonly days?: number;
    readonly dir: string;
    readonly directors?: number;
    readonly force?: boolean;
    readonly hosts?: readonly string[];
    readonly renew?: boolean;
    readonly workers?: number;
}

interface InitializedFile {
    readonly action: 'created' | 'kept' | 'renewed' | 'replaced';
    readonly file: string;
    readonly note?: string;
}

function inProcesses(service: Service, module: URL | string, options?: ProcessOptions): Implementation;

type InputOf<D> = D extends MethodDefinition<MethodKind, infer In, infer _Out> ? In : never;

type Inputs<Message> = AsyncIterable<Message> | Iterable<Message>;

function inspectActor(metadata: Metadata, type: string, key: string): Promise<ActorStatus>;

function inspectActorType(metadata: Metadata, name: string): Promise<ActorTypeStatus>;

function inspectLog(dir: string): Promise<LogInspection>;

function inThreads(service: Service, module: URL | string, options?: ThreadOptions): Implementation;

function isDeclaredError<D extends MethodErrors>(method: D, error: unknown): error is ErrorOf<D>;

type IsSame<A, B> = (<T>() => T extends A ? 1 : 0) extends <T>() => (T extends B ? 1 : 0) ? true : false;

interface IssuedCertificate {
    readonly certPem: string;
    readonly keyPem: string;
}

interface IssueOptions {
    readonly days?: number;
    readonly hosts?: readonly string[];
    readonly id: string;
    readonly key?: KeyObject;
    readonly notAfter?: Date;
    readonly notBefore?: Date;
    readonly organizations?: readonly string[];
    readonly role: NodeRole;
}

interface IssuerExpiry {
    readonly kind: 'root' | 'intermediate';
    readonly notAfterMs: number;
    readonly subject: string;
}

interface Job<Out = unknown> {
    cancel(): Promise<boolean>;
    readonly id: string;
    input(): Promise<unknown>;
    readonly isDuplicate?: boolean | undefined;
    readonly method: string;
    progress(options?: JobWaitOptions): AsyncGenerator<Out, void>;
    remove(): Promise<void>;
    result(options?: JobWaitOptions): Promise<Out>;
    retry(): Promise<boolean>;
    status(): Promise<JobSnapshot<Out> | undefined>;
}

const JOB_PRIORITIES: readonly ['high', 'normal', 'low'];

const JOB_STATES: readonly ['waiting', 'delayed', 'running', 'succeeded', 'failed', 'interrupted', 'cancelled'];

interface JobAttempt {
    readonly endedAtMs: number;
    readonly error?: JobAttemptError | undefined;
    readonly outcome: (typeof ATTEMPT_OUTCOMES)[number];
    readonly startedAtMs: number;
    readonly worker: string;
}

interface JobAttemptError extends Pick<JobError, 'code' | 'reason' | 'message' | 'cause' | 'failureId'> {
    readonly stack?: string | undefined;
}

type JobCaller = Caller<ClusterCallOptions>;

interface JobChildrenOptions {
    readonly after?: Pick<JobStatus, 'method' | 'sequence'> | undefined;
    readonly limit?: number | undefined;
    readonly state?: JobState | undefined;
}

type JobClient<M extends Methods> = {
    readonly [Name in keyof M as M[Name]['kind'] extends 'unary' | 'serverStream' ? Name : never]: JobMethod<Parameters<ClientMethod<M[Name], never>>[0], OutputOf<M[Name]>>;
};

interface JobContext {
    readonly attempt: number;
    readonly client: ClusterClient;
    readonly fencingToken: number;
    readonly key: string;
    readonly scheduledAt: Date;
    readonly signal: AbortSignal;
}

interface JobError extends LoggedFailure {
    readonly cause?: string | undefined;
    readonly child?: {
        readonly method: string;
        readonly id: string;
    } | undefined;
    readonly code: RpcCode;
    readonly details?: unknown;
    readonly isInternal?: boolean | undefined;
    readonly maybeExecuted: boolean;
    readonly message: string;
    readonly reason: RpcReason;
}

type JobHandler = (context: JobContext) => unknown;

interface JobItem<In> extends JobOptions {
    readonly input: In;
}

interface JobListOptions extends JobSelection {
    readonly after?: number | undefined;
    readonly limit?: number | undefined;
}

interface JobMethod<In = unknown, Out = unknown> {
    (input: In, options?: SubmitOptions): Promise<Job<Out>>;
    all(items: Iterable<JobItem<In>>, options?: Omit<SubmitOptions, 'id'>): Promise<Job<Out>[]>;
    cancelAll(selection: JobSelection): Promise<number>;
    configure(settings: JobSettingsChange): Promise<JobSettings>;
    get(id: string): Job<Out>;
    list(options?: JobListOptions): Promise<readonly JobStatus[]>;
    retryAll(selection: JobSelection): Promise<number>;
}

interface JobObstacles {
    readonly fillingShares?: readonly FullShare[] | undefined;
    readonly fullShares: readonly FullShare[];
    readonly unserved: readonly UnservedJobs[];
}

function jobOf(input: Pick<CallContext, 'headers'>): CurrentJob | undefined;

interface JobOptions {
    readonly attempts?: number | undefined;
    readonly backoffMs?: Duration | undefined;
    readonly delayMs?: Duration | undefined;
    readonly fairnessKey?: string | undefined;
    readonly filter?: string | undefined;
    readonly id?: string | undefined;
    readonly leaseMs?: Duration | undefined;
    readonly priority?: JobPriority | undefined;
    readonly startAt?: Date | undefined;
    readonly timeoutMs?: Duration | undefined;
}

type JobParent = Pick<CallContext, 'method' | 'headers' | 'fairnessKey'>;

type JobPriority = (typeof JOB_PRIORITIES)[number];

interface JobQueueStatus extends JobSettings {
    readonly bytes: number;
    readonly counts: Readonly<Record<JobState, number>>;
    readonly failures: readonly JobStatus[];
    readonly method: string;
}

interface Jobs {
    method(name: string): JobMethod;
    queues(): Promise<readonly JobQueueStatus[]>;
    service<M extends Methods>(service: Service<M>): JobClient<M>;
}

declare namespace jobs {
    export {
        childrenOf,
        Job,
        JobSnapshot,
        JobWaitOptions,
        JobAttempt,
        JobAttemptError,
        JobError,
        JobPriority,
        JobQueueStatus,
        JobSettings,
        JobState,
        JobStatus,
        CurrentJob,
        JobCaller,
        JobClient,
        JobItem,
        JobMethod,
        Jobs,
        jobOf,
        jobs_2 as jobs,
        JobChildrenOptions,
        JobListOptions,
        JobOptions,
        JobParent,
        JobSelection,
        JobSettingsChange,
        JobTransaction,
        SubmitOptions
    }
}
export { jobs }

function jobs_2(client: JobCaller): Jobs;

interface JobSelection {
    readonly fairnessKey?: string | undefined;
    readonly state?: JobState | undefined;
}

interface JobSettings {
    readonly keepCount: number;
    readonly keepMs: number;
    readonly paused: boolean;
    readonly ratePerSecond: number;
}

type JobSettingsChange = Partial<Omit<JobSettings, 'keepMs'> & {
    readonly keepMs: Duration;
}>;

interface JobSnapshot<Out = unknown> extends JobStatus {
    readonly attempts?: readonly JobAttempt[];
    readonly progress?: Out;
    readonly result?: Out;
}

type JobState = (typeof JOB_STATES)[number];

interface JobStatus {
    readonly atMs: number;
    readonly error?: JobError | undefined;
    readonly failedAttempts: number;
    readonly fairnessKey?: string | undefined;
    readonly id: string;
    readonly method: string;
    readonly parent?: {
        readonly method: string;
        readonly id: string;
    } | undefined;
    readonly priority: JobPriority;
    readonly sequence: number;
    readonly state: JobState;
    readonly submittedAtMs: number;
    readonly submitter: string;
    readonly user?: string | undefined;
    readonly worker?: string | undefined;
}

type JobTransaction = Pick<Transaction, 'if' | 'do'>;

interface JobWaitOptions {
    readonly signal?: AbortSignal | undefined;
}

interface JoinOptions {
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
}

interface KeyedInput<In = unknown> {
    readonly input: In;
    readonly key: string;
}

type KeyedMethods<M extends ActorMethods> = {
    readonly [Name in keyof M]: M[Name] extends MethodDefinition<infer Kind, infer _In, infer Out> ? MethodDefinition<Kind, KeyedInput<SentInput<M[Name]>>, Out> & ErrorsOf<M[Name]> : never;
};

interface KeyLimitUse {
    readonly bytes: number;
    readonly bytesMax?: number | undefined;
    readonly keys: number;
    readonly keysMax?: number | undefined;
    readonly prefix: string;
}

interface KeyRange {
    readonly from: string;
    readonly to: string | undefined;
}

class Keyring {
    constructor(clusterId: string, keys: readonly Uint8Array[]);
    install(key: Uint8Array): void;
    keys(): Uint8Array[];
    open(box: Uint8Array, nonce: Uint8Array, hint: number): Uint8Array | undefined;
    get primary(): ClusterKey;
    remove(key: Uint8Array): void;
    replace(keys: readonly Uint8Array[]): void;
    use(key: Uint8Array): void;
}

type KeySelector = string | {
    readonly prefix: string;
} | {
    readonly from: string;
    readonly to?: string | undefined;
};

interface KeyValue {
    readonly createRevision: number;
    readonly key: string;
    readonly lease: number;
    readonly modRevision: number;
    readonly value: Uint8Array;
    readonly version: number;
}

const KV_MODEL: SequentialModel<string | undefined, KvInput, KvOutput>;

type KvAnswer = TxnOpReply | TxnReply | LeaseReply
/** `keys` is the number of keys that were deleted with the lease. */
| {
    readonly type: 'revoked';
    readonly keys: number;
} | {
    readonly type: 'expired';
    readonly leases: readonly number[];
    readonly more: boolean;
}
/**
* `more`: memory of old states is still to be reclaimed. Later commands do that; proposing this one again speeds it
* up.
*/
| {
    readonly type: 'compacted';
    readonly more: boolean;
} | {
    readonly type: 'error';
    readonly reason: RpcReason;
    readonly message: string;
};

type KvCommand = TxnOp | TxnCommand
/** Creates a lease, with an id that was never used before. The session of a client is a lease, too. */
| {
    readonly type: 'grantLease';
    readonly ttlMs: number;
    readonly nowMs: number;
}
/**
* Creates a user's lease with a random id chosen by the director (`drawLeaseId`), or the next one if that is in use.
* Clients send `grantLease`, which the director converts to this command. Requires command level 2; see
* `COMMAND_LEVEL`.
*/
| {
    readonly type: 'openLease';
    readonly lease: number;
    readonly ttlMs: number;
    readonly nowMs: number;
}
/**
* Creates a lease with an id that the user has chosen, which must not be in use. Such a lease has no owner: any user
* may renew and revoke it.
*/
| {
    readonly type: 'createLease';
    readonly lease: number;
    readonly ttlMs: number;
    readonly nowMs: number;
}
/** Restarts the time to live of a lease. */
| {
    readonly type: 'keepAlive';
    readonly lease: number;
    readonly nowMs: number;
}
/** Ends a lease, and deletes its keys and its session. */
| {
    readonly type: 'revokeLease';
    readonly lease: number;
} | {
    readonly type: 'timeToLive';
    readonly lease: number;
    readonly withKeys: boolean;
}
/**
* Ends the leases that have expired at `nowMs`, in the order of expiry. Propose it again if the answer has `more`
* set.
*/
| {
    readonly type: 'expireLeases';
    readonly nowMs: number;
}
/** Discards the history before a revision, so that its memory can be reclaimed. */
| {
    readonly type: 'compact';
    readonly revision: number;
};

interface KvHistoryResult {
    readonly explanation: string;
    readonly keys: readonly string[];
    readonly verdict: 'linearizable' | 'violated' | 'undecided';
}

type KvInput = {
    readonly type: 'get';
} | {
    readonly type: 'put';
    readonly value: string;
} | {
    readonly type: 'delete';
}
/** Compare-and-swap: sets the key to `value` if its value is `expected`. */
| {
    readonly type: 'cas';
    readonly expected: string | undefined;
    readonly value: string;
};

interface KvOperation extends Operation<KvInput, KvOutput> {
    readonly key: string;
    readonly revision?: number | undefined;
}

type KvOutput = {
    readonly type: 'got';
    readonly value: string | undefined;
} | {
    readonly type: 'written';
    readonly before?: {
        readonly value: string | undefined;
    };
} | {
    readonly type: 'deleted';
    readonly existed: boolean;
} | {
    readonly type: 'swapped';
} | {
    readonly type: 'notSwapped';
    readonly value: string | undefined;
};

interface KvReply {
    readonly answer: KvAnswer;
    readonly revision: number;
}

interface LapsedWorker {
    readonly agoMs: number;
    readonly worker: WorkerRecord;
}

type Latency = (random: Random) => number;

class LatencyHistogram {
    addFilled(pairs: readonly number[]): void;
    get count(): number;
    countBelow(ms: number): number;
    filled(): number[];
    merge(other: LatencyHistogram): void;
    percentile(p: number): number;
    record(ms: number, times?: number): void;
    snapshot(): LatencySummary;
    subtract(earlier: LatencyHistogram): void;
    get sumMs(): number;
}

interface LatencySummary {
    readonly count: number;
    readonly p50Ms: number;
    readonly p99Ms: number;
}

interface LeadershipView {
    readonly isLeading: boolean;
    readonly leader: NodeId | undefined;
    readonly term: Term;
}

interface LeaderView {
    readonly isLeaderless?: boolean;
    readonly leader?: string;
}

interface LeaseHost {
    readonly clock: Clock;
    readonly run: RunCommand;
}

interface LeaseReply {
    readonly keys: readonly string[];
    readonly lease: number;
    readonly remainingMs: number;
    readonly ttlMs: number;
    readonly type: 'lease';
}

function letHeapGrow(): void;

interface LinearizabilityOptions {
    readonly stepsMax?: number;
}

type LinearizabilityResult<Input, Output> = {
    readonly verdict: 'linearizable';
    readonly steps: number;
} | {
    readonly verdict: 'violated';
    readonly steps: number;
    readonly linearized: readonly Operation<Input, Output>[];
    readonly stuck: readonly Operation<Input, Output>[];
} | {
    readonly verdict: 'undecided';
    readonly steps: number;
};

interface LinkOptions {
    readonly bytesPerSecond: number;
    readonly duplicateRate: number;
    readonly latency: Latency;
    readonly lossRate: number;
    readonly queueBytesMax: number;
    readonly reorderRate: number;
}

function listActorTypes(metadata: Metadata): Promise<ActorTypeStatus[]>;

function listSchedules(metadata: Metadata): Promise<ScheduleStatus[]>;

type Liveness = 'alive' | 'suspected' | 'failed';

function loadConfigFile(path: string): ConfigFile;

interface LocalClusterOptions extends Options {
    readonly directors?: number | undefined;
    readonly groups?: ((index: number) => readonly UserGroup[]) | undefined;
    readonly logger?: Logger | undefined;
    readonly operators?: readonly string[] | undefined;
    readonly services: readonly Implementation[];
    readonly tags?: ((index: number) => Readonly<Record<string, string>>) | undefined;
    readonly workers?: number | undefined;
}

interface LocatorDependencies {
    readonly channels: ChannelPool;
    readonly clock: Clock;
    readonly directors: readonly SocketAddress[];
    readonly gossipedDirectors?: (() => readonly string[]) | undefined;
    readonly random: Random;
    readonly resolve?: ((name: string) => Promise<readonly string[]>) | undefined;
    readonly workers?: (() => readonly {
        readonly id: NodeId;
        readonly address: SocketAddress;
    }[]) | undefined;
}

interface LockOptions {
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
    readonly ttlMs?: number | undefined;
    readonly value?: MetadataValue | undefined;
}

const LOG_LEVELS: readonly ['debug', 'info', 'warn', 'error', 'silent'];

interface LoggedFailure {
    readonly failedNode?: string | undefined;
    readonly failureId?: string | undefined;
}

interface Logger {
    debug(fields: object, message: string): void;
    error(fields: object, message: string): void;
    info(fields: object, message: string): void;
    warn(fields: object, message: string): void;
}

type LogIndex = Brand<number, 'LogIndex'>;

interface LogInspection {
    readonly directory: string;
    readonly groups: readonly GroupInspection[];
    readonly hasJournal: boolean;
    readonly user: DataDirUser | undefined;
}

type LogLevel = (typeof LOG_LEVELS)[number];

interface LogProblem {
    readonly advice: string;
    readonly endOffset?: number;
    readonly file: string;
    readonly kind: 'torn' | 'bypassed' | 'damaged';
    readonly offset: number;
    readonly what: string;
}

interface LongPacketsStatus {
    readonly connections: 'off' | 'bulk' | 'directors' | 'all';
    readonly fragmentsReceived: number;
    readonly fragmentsSent: number;
    readonly reason?: string | undefined;
}

function longTailLatency(medianMs: number, sigma: number): Latency;

interface LoopBudget {
    sliceMs(work: SlicedWork): number;
    spend(work: SlicedWork, ms: number): void;
}

type MakePair = (timeouts?: ShortTimeouts) => Promise<TransportPair>;

interface MeasuredNode {
    readonly id?: string;
    metrics(): readonly Metric[];
}

type MemberEventType = 'joined' | 'left' | 'suspected' | 'failed' | 'recovered' | 'tagsUpdated';

type MemberId = Brand<number, 'MemberId'>;

type MembershipChange = MembershipReply['groups'];

type MembershipEvent = ClusterMemberEvent | PartitionEvent | ConflictEvent;

type MembershipEventType = MembershipEvent['type'];

type MembershipReply = v.InferOutput<typeof changeReplySchema>;

type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

class MemoryConnection implements Connection, MemoryStreamCarrier {
    constructor(endpoint: MemoryConnectionHost, remote: SocketAddress, initiator: boolean, handler: ConnectionHandler);
    close(code: number, reason: string): void;
    get earlyData(): boolean;
    readonly endpoint: MemoryConnectionHost;
    fail(by: 'timeout' | 'transport', message: string, reason?: Reason): void;
    handle(frames: readonly Frame[]): void;
    handler: ConnectionHandler;
    handshake: MemoryHandshake;
    heardMs: number;
    readonly initiator: boolean;
    keepOpen(untilMs: number): void;
    get local(): SocketAddress;
    onHelloRead(): void;
    onPeerReachable(from: Exclude<UnreachableCause, 'gone'>): void;
    onPeerUnreachable(cause: UnreachableCause): void;
    onStream(stream: Stream): StreamHandler;
    open(peer: PeerIdentity): void;
    openStream(trafficClass: TrafficClass, handler: StreamHandler, options?: {
        readonly unidirectional?: boolean;
    }): Stream | undefined;
    other: MemoryConnection | undefined;
    readonly path: MemoryPath;
    peer: PeerIdentity | undefined;
    receive(frames: readonly Frame[]): void;
    receiveReset(): void;
    rejectCertificate(message: string): void;
    readonly remote: SocketAddress;
    resumed: boolean;
    retransmitLater(pauseMs: number, send: () => void): void;
    rttMs(): number;
    state: ConnectionState;
    transmit(frames: readonly Frame[]): void;
    get unsentBytes(): number;
    get usable(): boolean;
    vanish(): void;
}

interface MemoryConnectionHost extends MemoryStreamContext {
    readonly address: SocketAddress;
    readonly counters: EndpointCounters;
    readonly denied: ReadonlySet<string>;
    ended(connection: MemoryConnection): void;
    readonly network: PacketNetwork;
}

class MemoryEndpoint implements NodeEndpoint, MemoryConnectionHost {
    constructor(network: EndpointNetwork, address: SocketAddress, options: MemoryEndpointOptions, ticketKey: Uint8Array);
    readonly address: SocketAddress;
    get clock(): Clock;
    close(reason?: string): Promise<void>;
    connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
    connections(): Iterable<Connection>;
    // @deprecated
    connectionsTo(remote: SocketAddress): Iterable<MemoryConnection>;
    readonly counters: EndpointCounters;
    datagrams(receive: DatagramReceiver, input: DatagramOptions): DatagramChannel;
    // @deprecated (undocumented)
    defer(run: () => void): void;
    // @deprecated (undocumented)
    denied: ReadonlySet<string>;
    denyCertificates(fingerprints: readonly string[]): void;
    // @deprecated (undocumented)
    ended(connection: MemoryConnection): void;
    goOn(): void;
    readonly identity: PeerIdentity;
    // @deprecated (undocumented)
    get isServing(): boolean;
    listen(accept: (connection: Connection) => ConnectionHandler): void;
    // @deprecated (undocumented)
    readonly network: EndpointNetwork;
    get options(): MemoryNetworkOptions;
    // @deprecated
    receiveForeign(bytes: Uint8Array, from: SocketAddress): void;
    // @deprecated
    receiveHello(client: MemoryConnection, hello: ClientHello): void;
    setTicketKey(key: Uint8Array): void;
    standStill(): void;
    get trust(): {
        readonly denied: ReadonlySet<string>;
    };
    vanish(): void;
    // @deprecated (undocumented)
    whenRead(run: () => void): void;
}

interface MemoryEndpointOptions {
    readonly address?: SocketAddress;
    readonly identity: PeerIdentity;
    readonly process?: EndpointProcess | undefined;
    readonly sessions?: SessionStore;
    readonly ticketKey?: Uint8Array;
}

interface MemoryHandshake {
    cancel(): void;
    defers(frames: readonly Frame[]): boolean;
    readonly earlyData: boolean;
    onFrame(frame: Frame): void;
}

class MemoryNetwork {
    constructor(options: MemoryNetworkOptions);
    readonly clock: Clock;
    // @deprecated
    closePath(from: SocketAddress, to: SocketAddress, path: MemoryPath): void;
    createEndpoint(options: MemoryEndpointOptions): MemoryEndpoint;
    cut(a: SocketAddress, b: SocketAddress): void;
    cutOneWay(from: SocketAddress, to: SocketAddress): void;
    // @deprecated
    datagram(from: SocketAddress, name: SocketAddress, bytes: Uint8Array): void;
    // @deprecated
    readonly defer: (run: () => void) => void;
    heal(a: SocketAddress, b: SocketAddress): void;
    healOneWay(from: SocketAddress, to: SocketAddress): void;
    // @deprecated
    hello(client: MemoryConnection, hello: ClientHello, pauseMs?: number): void;
    isCut(from: SocketAddress, to: SocketAddress): boolean;
    // @deprecated
    openPath(from: SocketAddress, to: SocketAddress): MemoryPath;
    readonly options: MemoryNetworkOptions;
    // @deprecated
    remove(endpoint: MemoryEndpoint): void;
    // @deprecated
    reset(client: MemoryConnection, pauseMs?: number): void;
    // @deprecated (undocumented)
    resolve(input: SocketAddress): SocketAddress;
}

interface MemoryNetworkOptions {
    readonly clock: Clock;
    readonly datagramDuplicateRate?: number | undefined;
    readonly datagramLossRate: number;
    readonly earlyData: boolean;
    readonly extraDelayMs?: ((from: SocketAddress, to: SocketAddress, bytes?: number) => number) | undefined;
    readonly handshakeTimeoutMs: number;
    readonly idleTimeoutMs: number;
    readonly isTurnOver?: (() => boolean) | undefined;
    readonly latencyMs: number;
    readonly random: Random;
    readonly refusesUnusedPorts?: boolean | undefined;
    readonly resendDelayMs?: ((heldMs: number) => number) | undefined;
    readonly resets?: boolean | undefined;
    readonly resolve?: ((host: string) => string) | undefined;
    readonly scheduler: SendSchedulerFactory;
    readonly streamsMax: number;
    readonly streamWindowBytes: number;
    readonly windowBytes: number;
}

class MemoryPath {
    constructor(options: PathOptions);
    hold(): void;
    get isEmpty(): boolean;
    release(): void;
    send(deliver: () => void, bytes?: number): void;
}

interface MemoryStreamCarrier {
    close(code: number, reason: string): void;
    readonly initiator: boolean;
    onStream(stream: Stream): StreamHandler;
    transmit(frames: readonly Frame[]): void;
    readonly usable: boolean;
}

interface MemoryStreamContext {
    readonly clock: Clock;
    defer(run: () => void): void;
    readonly options: MemoryNetworkOptions;
}

function mergeOptions(preset: string | undefined, file: Options | undefined, flags?: Options): Options;

type MessageHandler<T> = (payload: T, from: string) => void;

type Messages = AsyncIterable<unknown> | Iterable<unknown>;

interface MessageSchema<Raw, Parsed> extends StandardSchemaV1<Raw, Parsed> {
}

class Metadata implements MetadataApi, AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: MetadataDependencies, within?: {
        readonly store: Metadata;
        readonly call: OuterCall;
    });
    close(): Promise<void>;
    compact(revision: number, options?: MetadataCallOptions): Promise<void>;
    count(keys: KeySelector, options?: ReadOptions): Promise<number>;
    delete(keys: KeySelector, options?: DeleteOptions): Promise<DeleteResult>;
    election(name: string): MetadataElection;
    entries(keys: KeySelector, options?: RangeKeysOptions): AsyncGenerator<MetadataEntry, void, undefined>;
    get(key: string, options?: ReadOptions): Promise<MetadataEntry | undefined>;
    lease(ttlMs: number, options?: WriteOptions): Promise<MetadataLease>;
    lock(name: string, options?: LockOptions): Promise<MetadataLock>;
    pages(keys: KeySelector, options?: RangeKeysOptions): AsyncGenerator<RangeResult, void, undefined>;
    put(key: string, value: MetadataValue, options?: PutOptions): Promise<PutResult>;
    range(keys: KeySelector, options?: RangeKeysOptions): Promise<RangeResult>;
    tryLock(name: string, options?: Omit<LockOptions, 'timeoutMs'>): Promise<MetadataLock | undefined>;
    txn(transaction: Transaction, options?: WriteOptions): Promise<TransactionResult>;
    watch(keys: KeySelector, options?: WatchKeysOptions): MetadataWatch;
    within(call: OuterCall): Metadata;
}

type MetadataAccess = 'none' | 'read' | 'write';

interface MetadataApi {
    entries(keys: KeySelector, options?: RangeKeysOptions): AsyncIterable<MetadataEntry>;
    lease(ttlMs: number, options?: WriteOptions): Promise<MetadataLease>;
    put(key: string, value: MetadataValue, options?: PutOptions): Promise<PutResult>;
    range(keys: KeySelector, options?: RangeKeysOptions): Promise<RangeResult>;
    txn(transaction: Transaction, options?: WriteOptions): Promise<TransactionResult>;
    watch(keys: KeySelector, options?: WatchKeysOptions): MetadataWatch;
}

interface MetadataBackend extends LeaderView {
    close(): Promise<void>;
    execute(request: Uint8Array, timeoutMs: number, settle: CommandSettle, priority: WritePriority): void;
    executeShared?(put: SharedPut, timeoutMs: number, priority: WritePriority): void;
    range(request: Uint8Array, consistency: AskedConsistency, timeoutMs: number, settle: CommandSettle): void;
    watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage>;
}

interface MetadataCallOptions {
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
}

interface MetadataDependencies {
    readonly backend: MetadataBackend;
    readonly clock: Clock;
    readonly logger: Logger;
    readonly random: Random;
}

class MetadataElection {
    constructor(metadata: MetadataApi, clock: Clock, name: string, prefix: string);
    campaign(value: MetadataValue, options?: CampaignOptions): Promise<MetadataLeadership>;
    leader(options?: {
        readonly signal?: AbortSignal | undefined;
    }): Promise<MetadataEntry | undefined>;
    readonly name: string;
    observe(options?: {
        readonly signal?: AbortSignal | undefined;
    }): AsyncGenerator<MetadataEntry | undefined, void, undefined>;
    resign(): Promise<void>;
}

class MetadataEntry {
    constructor(item: KeyValue);
    readonly createRevision: number;
    json<T = unknown>(): T;
    readonly key: string;
    readonly lease: number;
    readonly modRevision: number;
    text(): string;
    readonly value: Uint8Array;
    readonly version: number;
}

interface MetadataEvent {
    readonly entry: MetadataEntry | undefined;
    readonly key: string;
    readonly previous: MetadataEntry | undefined;
    readonly revision: number;
    readonly type: 'put' | 'delete';
}

interface MetadataEventBatch {
    readonly events: readonly MetadataEvent[];
    readonly revision: number;
}

class MetadataLeadership implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(metadata: MetadataApi, name: string, place: QueuePlace);
    readonly fencingToken: number;
    get isHeld(): boolean;
    readonly key: string;
    readonly lost: AbortSignal;
    proclaim(value: MetadataValue): Promise<void>;
    resign(): Promise<void>;
}

class MetadataLease implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(host: LeaseHost, id: number, ttlMs: number, sentAtMs: number);
    readonly id: number;
    get isHeld(): boolean;
    readonly lost: AbortSignal;
    get remainingMs(): number;
    revoke(): Promise<void>;
    readonly ttlMs: number;
}

class MetadataLock implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(name: string, place: QueuePlace);
    readonly fencingToken: number;
    get isHeld(): boolean;
    readonly key: string;
    readonly lost: AbortSignal;
    readonly name: string;
    release(): Promise<void>;
}

interface MetadataStatus {
    readonly bytes: number;
    readonly fullness: number;
    readonly keys: number;
    readonly memoryBytes: number;
}

type MetadataValue = Uint8Array | string | {
    readonly json: unknown;
};

class MetadataWatch implements AsyncIterable<MetadataEvent>, AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    [Symbol.asyncIterator](): AsyncGenerator<MetadataEvent, void, undefined>;
    constructor(host: WatchHost, range: KeyRange, options: WatchKeysOptions, outer?: AbortSignal);
    batches(): AsyncGenerator<MetadataEventBatch, void, undefined>;
    close(): Promise<void>;
    ready(): Promise<number>;
    get revision(): number;
}

interface MetadataWatchRequest {
    readonly fromRevision: number | undefined;
    readonly range: KeyRange;
    readonly withPrevious: boolean;
}

class MethodCalls {
    constructor(method: string);
    failed(trafficClass: TrafficClass, input: Pick<RpcError, 'code'>, durationMs: number): void;
    latencies(): MethodLatency[];
    readonly method: string;
    succeeded(trafficClass: TrafficClass, durationMs: number): void;
}

interface MethodDefinition<Kind extends MethodKind = MethodKind, In = unknown, Out = unknown, RawIn = unknown, RawOut = unknown> extends MethodOptions<In, Out, RawIn, RawOut> {
    readonly batch?: BatchSettings;
    readonly forUsers?: boolean;
    readonly kind: Kind;
    readonly types?: {
        readonly input: In;
        readonly output: Out;
    };
}

interface MethodErrors<Schemas extends ErrorSchemas = ErrorSchemas> {
    readonly declaredErrors: Schemas;
}

interface MethodHost extends BatchHost {
}

interface MethodJobs {
    readonly method: string;
    readonly succeeded: number;
    readonly unfinished: number;
    readonly unsuccessful: number;
}

type MethodKind = 'unary' | 'serverStream' | 'clientStream' | 'bidiStream';

interface MethodLatency {
    readonly code: RpcCode | 'OK';
    readonly latency: LatencyHistogram;
    readonly method: string;
    readonly trafficClass: TrafficClass;
}

interface MethodOptions<In, Out, RawIn = unknown, RawOut = unknown> {
    readonly compressible?: boolean;
    readonly concurrency?: number;
    readonly concurrencyPerKey?: number;
    readonly earlierNames?: readonly string[];
    readonly idempotent?: boolean;
    readonly input?: StandardSchemaV1<RawIn, In>;
    readonly loadShedding?: boolean;
    readonly output?: StandardSchemaV1<RawOut, Out>;
    readonly queueTimeoutMs?: number;
}

interface MethodRef {
    readonly definition: AnyMethod;
    readonly name: string;
}

type Methods = Readonly<Record<string, AnyMethod>>;

interface MethodSlots {
    readonly limit: number;
    taken: number;
}

class MethodTable {
    constructor(input: MethodTableOptions, host: MethodHost);
    find(name: string | undefined, number: number): ServedMethod | undefined;
    latencies(): MethodLatency[];
    readonly names: readonly string[];
}

type MethodTableOptions = Pick<ServerOptions, 'services' | 'interceptors' | 'compression' | 'runningOf'>;

interface Metric {
    readonly help: string;
    readonly name: string;
    readonly samples: readonly Sample[];
    readonly type: 'counter' | 'gauge' | 'histogram';
}

interface NativeConfig {
    accept(id: Uint8Array, originalId?: Uint8Array, resetToken?: Buffer): NativeConnection;
    connect(serverName: string, id: Uint8Array): NativeConnection;
    setTicketKey(key: Uint8Array): void;
}

interface NativeConnection {
    readonly backdatesPackets: boolean;
    readonly batches: boolean;
    close(code: number, reason: Buffer): void;
    destinationId(): Uint8Array;
    dgramMaxWritableLen(): number;
    dgramPurgeOutgoing(): void;
    dgramRecv(): Buffer | null;
    dgramSend(data: Buffer): void;
    dgramSendQueueLen(): number;
    free(): void;
    isClosed(): boolean;
    isDgramSendQueueFull(): boolean;
    isDraining(): boolean;
    isEstablished(): boolean;
    isInEarlyData(): boolean;
    isReadable(): boolean;
    isResumed(): boolean;
    isTimedOut(): boolean;
    localError(): NativeConnectionError | null;
    maxSendUdpPayloadSize(): number;
    readonly mayHaveStops: boolean;
    onTimeout(): boolean;
    pathStats(): NativePathStats | null;
    peerCertChain(): Uint8Array[];
    peerError(): NativeConnectionError | null;
    peerStreamsLeftBidi(): number;
    peerStreamsLeftUni(): number;
    readable(): number[];
    recv(datagrams: Buffer, segmentBytes?: number): number;
    send(out: Buffer, segmentBytes?: number): number;
    sendAckEliciting(): void;
    session(): Uint8Array | null;
    setSession(session: Uint8Array): void;
    soleReadable(): number;
    stats(): NativeStats;
    streamCapacity(id: number): number;
    streamEnd(id: number): boolean;
    streamFinished(id: number): boolean;
    streamPriority(id: number, urgency: number, incremental: boolean): void;
    streamReadable(id: number): boolean;
    streamRecv(id: number, out: Buffer): number;
    streamSend(id: number, data: Uint8Array, fin: boolean): number;
    streamShutdown(id: number, direction: typeof SHUTDOWN_READ | typeof SHUTDOWN_WRITE, code: number): void;
    timeout(): number | null;
    readonly wasFin: boolean;
}

interface NativeConnectionError {
    readonly errorCode: number;
    readonly isApp: boolean;
    readonly reason: Uint8Array | string;
}

interface NativePathStats {
    readonly cwnd: number;
    readonly pmtu: number;
    readonly rtt: number;
}

interface NativeSettings {
    readonly alpn: string;
    readonly ca: string;
    readonly cert: string;
    readonly congestionControl: CongestionControl;
    readonly connectionWindowBytes: number;
    readonly datagramQueueLength: number;
    readonly earlyData: boolean;
    readonly idleTimeoutMs: number;
    readonly key: string;
    readonly packetBytes: number;
    readonly signatureAlgorithms: string;
    readonly streamsMax: number;
    readonly streamWindowBytes: number;
    readonly verifiesPeer: boolean;
}

interface NativeStats {
    readonly lost: number;
    readonly lostBytes: number;
    readonly peerInitialMaxStreamsBidi: number;
    readonly peerInitialMaxStreamsUni: number;
    readonly recv: number;
    readonly sent: number;
}

type NodeActivity = v.InferOutput<typeof activitySchema>;

interface NodeAddress {
    readonly address: SocketAddress;
    readonly id: NodeId;
}

type NodeAnswer = {
    readonly member: ClusterMember_2;
} & ({
    readonly ok: true;
    readonly stats: NodeStats;
} | {
    readonly ok: false;
    readonly error: RpcError;
});

interface NodeCertificateFiles {
    readonly caFile: string;
    readonly certFile: string;
    readonly denyFile: string;
    readonly keyFile: string;
}

interface NodeCertificateOptions {
    readonly days?: number;
    readonly dir: string;
    readonly hosts?: readonly string[];
    readonly id: string;
    readonly organizations?: readonly string[];
    readonly role: NodeRole;
}

interface NodeChannel extends Caller {
    begin(method: MethodRef, input: unknown, options: CallOptions | undefined, settle: Settle): void;
    close(): Promise<void>;
    connect(): void;
    drain(options?: {
        readonly timeoutMs?: number | undefined;
    }): Promise<boolean>;
    readonly earlyData: boolean;
    readonly heardMs: number;
    readonly hello?: object | undefined;
    readonly inFlight: number;
    keepOpen?(untilMs: number): void;
    readonly latency: ClassLatency;
    readonly latencyEwmaMs: number;
    onReplaced(listener: () => void): () => void;
    onSilence(sinceMs: number): void;
    onState(listener: (state: NodeChannelState) => void): () => void;
    readonly peerDraining: boolean;
    readonly peerLoad: number;
    reconnect(): void;
    readonly resumed: boolean;
    rttMs(): number;
    readonly state: NodeChannelState;
}

type NodeChannelState = 'idle' | 'connecting' | 'ready' | 'unavailable' | 'closed';

interface NodeEndpoint extends Endpoint {
    readonly counters: Readonly<EndpointCounters>;
    denyCertificates(fingerprints: readonly string[]): void;
    readonly issuerExpiry?: IssuerExpiry | undefined;
    transportStatus?(): TransportStatus;
    readonly trust: {
        readonly denied: ReadonlySet<string>;
    };
}

type NodeId = Brand<string, 'NodeId'>;

function nodeId(value: string): NodeId;

interface NodeReport {
    readonly activity: Pick<NodeActivity, 'stats' | 'paths' | 'certificateNotAfterMs' | 'issuerExpiry' | 'transport'>;
    readonly member: Pick<ClusterMember_2, 'id' | 'role' | 'liveness'>;
}

type NodeRole = 'director' | 'worker' | 'client';

type NodeStats = v.InferOutput<typeof statsSchema>;

interface NodeTls {
    readonly ca: string;
    readonly cert: string;
    readonly key: string;
}

interface NodeView extends MeasuredNode {
    notReady(): string | undefined;
    status(): unknown;
}

function onRunnerExit(teardown: () => unknown): () => void;

type OpenChannel = (target: ChannelTarget) => NodeChannel;

function openRecorded(connection: Connection, ...input: [
trafficClass: Parameters<Connection['openStream']>[0],
options?: Parameters<Connection['openStream']>[2]
]): (RecordingStream & {
    readonly stream: Stream;
}) | undefined;

interface Operation<Input, Output> {
    readonly client: string | number;
    readonly input: Input;
    readonly invokedAt: number;
    readonly output: Output | undefined;
    readonly returnedAt: number;
}

const OPERATOR = "operator";

type Operator = '=' | '!=' | '<' | '>';

const OPTION_DOCS: readonly OptionDoc[];

type OptionalCounter = `${TrafficClass}Bytes${'Sent' | 'Received'}` | `${'fragments' | 'resets'}${'Sent' | 'Received'}` | 'packetsLost' | 'connectionsStalled' | 'transferWaits' | 'datagramsCut' | 'datagramsJoined' | 'droppedOverBudget' | 'droppedUnreadable';

interface OptionDoc {
    readonly allowed: string;
    readonly default: string;
    readonly fileKey: string;
    readonly key: string;
    readonly kind: FieldMetadata['kind'];
    readonly larger?: string;
    readonly presets: Readonly<Partial<Record<PresetName, string>>>;
    readonly readers: readonly OptionRole[];
    readonly smaller?: string;
    readonly what: string;
}

type OptionRole = 'director' | 'worker' | 'client';

type Options = v.InferInput<typeof optionsSchema>;

const optionsSchema: v.StrictObjectSchema<{
    readonly compatibility: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"0.3" | "0.4" | "0.5" | "0.6", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"0.3" | "0.4" | "0.5" | "0.6", {
        what: string;
        larger?: string;
        smaller?: string;
        defaultText?: string;
        kind: "choice";
        allowed: string;
    }>]>, undefined>;
    readonly transport: v.OptionalSchema<v.StrictObjectSchema<{
        readonly protocol: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "quic" | "tcp", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"auto" | "quic" | "tcp", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, undefined>;
        readonly engine: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"addon" | "auto" | "matrixai", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"addon" | "auto" | "matrixai", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, undefined>;
        readonly congestionControl: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "bbr" | "cubic" | "reno", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"auto" | "bbr" | "cubic" | "reno", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "auto">;
        readonly idleTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 30000>;
        readonly keepAliveMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly handshakeTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 5000>;
        readonly datagramBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | Size, number | "auto">, v.MetadataAction<number | "auto", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto">;
        readonly connectionWindowBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly streamWindowBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly streamsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 1024>;
        readonly socketBufferBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly segmentation: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, true>;
        readonly longPackets: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"all" | "auto" | "bulk" | "directors" | "off", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"all" | "auto" | "bulk" | "directors" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "auto">;
        readonly collectAfterBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 0>;
        readonly halfOpenMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 256>;
        readonly retryAboveHalfOpen: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 32>;
        readonly connectionsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly earlyData: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, true>;
        readonly connectionAgeMsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 3600000>;
        readonly certificateCheckMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 5000>;
    }, undefined>, {}>;
    readonly network: v.OptionalSchema<v.StrictObjectSchema<{
        readonly isolation: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"sockets" | "streams" | "threads", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"sockets" | "streams" | "threads", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "sockets">;
        readonly bufferMemoryShare: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 0.1>;
        readonly control: v.OptionalSchema<v.StrictObjectSchema<{
            readonly windowBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly streamsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly timeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly concurrentCallsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly keepAliveMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly reserveBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
        }, undefined>, {}>;
        readonly data: v.OptionalSchema<v.StrictObjectSchema<{
            readonly windowBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly streamsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly timeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly concurrentCallsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly keepAliveMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly quantumBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
        }, undefined>, {}>;
        readonly bulk: v.OptionalSchema<v.StrictObjectSchema<{
            readonly windowBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly streamsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly timeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly concurrentCallsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly keepAliveMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, undefined>;
            readonly quantumBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
        }, undefined>, {}>;
    }, undefined>, {}>;
    readonly rpc: v.OptionalSchema<v.StrictObjectSchema<{
        readonly timeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 30000>;
        readonly silenceMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 5000>;
        readonly concurrentCallsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 8192>;
        readonly callsPerPeerMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly serverStreamsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly slotOrder: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"fair" | "priority", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"fair" | "priority", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, undefined>;
        readonly loadShedding: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, undefined>;
        readonly discardOnAbort: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, undefined>;
        readonly closeUnreadInput: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"immediately" | "later" | "never", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"immediately" | "later" | "never", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, undefined>;
        readonly abandonHandlers: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, undefined>;
        readonly alwaysReserveSlots: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, undefined>;
        readonly queuedCallsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 100000>;
        readonly connectionsPerPeerMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 16384>;
        readonly messageBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly lanes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 4>;
        readonly propagateHeaders: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<readonly string[], v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<readonly string[], readonly string[]>, v.MetadataAction<readonly string[], {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "text";
            allowed: string;
        }>]>, undefined>;
    }, undefined>, {}>;
    readonly retry: v.OptionalSchema<v.StrictObjectSchema<{
        readonly attemptsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 3>;
        readonly waitForReconnect: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, undefined>;
        readonly budget: v.OptionalSchema<v.StrictObjectSchema<{
            readonly tokensMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 1000>;
            readonly tokensPerSuccess: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 0.1>;
        }, undefined>, {}>;
        readonly backoff: v.OptionalSchema<v.StrictObjectSchema<{
            readonly baseMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
            readonly maxMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
        }, undefined>, {}>;
    }, undefined>, {}>;
    readonly reconnect: v.OptionalSchema<v.StrictObjectSchema<{
        readonly baseMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly maxMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
    }, undefined>, {}>;
    readonly lease: v.OptionalSchema<v.StrictObjectSchema<{
        readonly ttlMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 3000>;
        readonly renewRatio: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly busyMsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly staleRulesMsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
    }, undefined>, {}>;
    readonly balancing: v.OptionalSchema<v.StrictObjectSchema<{
        readonly strategy: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"consistentHash" | "leastConnections" | "p2c" | "random" | "roundRobin", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"consistentHash" | "leastConnections" | "p2c" | "random" | "roundRobin", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "leastConnections">;
        readonly zone: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<string, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<string, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "text";
            allowed: string;
        }>]>, undefined>;
        readonly zoneSpillFactor: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 2>;
        readonly subsetSize: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly lapsedMsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
    }, undefined>, {}>;
    readonly outlier: v.OptionalSchema<v.StrictObjectSchema<{
        readonly consecutiveFailures: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 5>;
        readonly ejectionBaseMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 1000>;
        readonly ejectionMaxMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 30000>;
        readonly ejectedShareMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 0.5>;
    }, undefined>, {}>;
    readonly compression: v.OptionalSchema<v.StrictObjectSchema<{
        readonly algorithm: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"deflate-raw" | "gzip", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"deflate-raw" | "gzip", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "gzip">;
        readonly aboveBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly requests: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "off" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | "off" | Size, number | "auto" | "off">, v.MetadataAction<number | "auto" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto" | "off">;
        readonly responses: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "off" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | "off" | Size, number | "auto" | "off">, v.MetadataAction<number | "auto" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto" | "off">;
        readonly streams: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "off" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | "off" | Size, number | "auto" | "off">, v.MetadataAction<number | "auto" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto" | "off">;
        readonly registry: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "off" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | "off" | Size, number | "auto" | "off">, v.MetadataAction<number | "auto" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto" | "off">;
        readonly metadata: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "off" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | "off" | Size, number | "auto" | "off">, v.MetadataAction<number | "auto" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto" | "off">;
        readonly replication: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "off" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | "off" | Size, number | "auto" | "off">, v.MetadataAction<number | "auto" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto" | "off">;
        readonly snapshots: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | "off" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | "off" | Size, number | "auto" | "off">, v.MetadataAction<number | "auto" | "off", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto" | "off">;
    }, undefined>, {}>;
    readonly raft: v.OptionalSchema<v.StrictObjectSchema<{
        readonly electionTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 600>;
        readonly heartbeatIntervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 150>;
        readonly heartbeatWindowMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 0>;
        readonly quietAfterMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 100>;
        readonly clockDriftMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 1.1>;
        readonly diskStallMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 3000>;
        readonly appendBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly inFlightEntriesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 1024>;
        readonly inFlightBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly uncommittedBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly proposeTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 10000>;
        readonly foundingTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 0>;
        readonly persistence: v.OptionalSchema<v.StrictObjectSchema<{
            readonly strategy: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"diskFirst" | "memFirst", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"diskFirst" | "memFirst", {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "choice";
                allowed: string;
            }>]>, "diskFirst">;
            readonly flushPolicy: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"batch" | "immediate", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"batch" | "immediate", {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "choice";
                allowed: string;
            }>]>, "batch">;
            readonly flushThreshold: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 1000>;
            readonly flushIntervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 100>;
            readonly segmentBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
            readonly journal: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "flag";
                allowed: string;
            }>]>, false>;
        }, undefined>, {}>;
        readonly batch: v.OptionalSchema<v.StrictObjectSchema<{
            readonly enabled: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "flag";
                allowed: string;
            }>]>, true>;
            readonly commandsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 512>;
            readonly bytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
            readonly sizeThreshold: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 64>;
            readonly timeThresholdMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 4>;
        }, undefined>, {}>;
        readonly read: v.OptionalSchema<v.StrictObjectSchema<{
            readonly defaultConsistency: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"eventual" | "lease" | "linearizable", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"eventual" | "lease" | "linearizable", {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "choice";
                allowed: string;
            }>]>, "linearizable">;
            readonly allowClientOverride: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "flag";
                allowed: string;
            }>]>, true>;
            readonly sizeThreshold: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 100>;
            readonly timeThresholdMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 10>;
        }, undefined>, {}>;
        readonly snapshot: v.OptionalSchema<v.StrictObjectSchema<{
            readonly logBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
            readonly logEntries: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 100000>;
            readonly keepEntries: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 5000>;
            readonly chunkBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
            readonly bytesPerSecond: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 0>;
        }, undefined>, {}>;
        readonly history: v.OptionalSchema<v.StrictObjectSchema<{
            readonly autoCompact: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "flag";
                allowed: string;
            }>]>, true>;
            readonly ageMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
            readonly revisionsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 100000>;
            readonly bytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
        }, undefined>, {}>;
        readonly members: v.OptionalSchema<v.StrictObjectSchema<{
            readonly voters: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 0>;
            readonly replaceAfterMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 0>;
        }, undefined>, {}>;
    }, undefined>, {}>;
    readonly gossip: v.OptionalSchema<v.StrictObjectSchema<{
        readonly profile: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"lan" | "local" | "wan", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"lan" | "local" | "wan", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "lan">;
        readonly probeIntervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly probeTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly indirectChecks: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly fallbackProbes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, undefined>;
        readonly nacks: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, undefined>;
        readonly awarenessMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly suspicionMult: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly suspicionMaxTimeoutMult: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly retransmitMult: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly gossipIntervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly gossipNodes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly gossipToTheDeadMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly pushPullIntervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly reconnectIntervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly forgetAfterMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly reclaimAfterMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly leaveTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly stallToleranceMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly datagramBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly partitionShare: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly partitionMembersMin: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly partitionWindowMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly partitionPolicy: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"fail" | "hold", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"fail" | "hold", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "fail">;
        readonly partitionHoldMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly phiThreshold: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        readonly clockToleranceMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 120000>;
    }, undefined>, {}>;
    readonly metadata: v.OptionalSchema<v.StrictObjectSchema<{
        readonly jobBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | Size, number | "auto">, v.MetadataAction<number | "auto", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto">;
        readonly memoryBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | Size, number | "auto">, v.MetadataAction<number | "auto", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto">;
        readonly etcd: v.OptionalSchema<v.StrictObjectSchema<{
            readonly requestBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, number>;
            readonly txnOpsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 128>;
            readonly progressIntervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
                what: string;
                larger?: string;
                smaller?: string;
                defaultText?: string;
                kind: "duration" | "integer" | "ratio" | "size";
                allowed: string;
            }>]>, 5000>;
        }, undefined>, {}>;
    }, undefined>, {}>;
    readonly backup: v.OptionalSchema<v.StrictObjectSchema<{
        readonly folder: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<string, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<string, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "text";
            allowed: string;
        }>]>, "">;
        readonly command: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<string, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<string, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "text";
            allowed: string;
        }>]>, "">;
        readonly intervalMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        readonly keepCount: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 28>;
        readonly keepMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 0>;
    }, undefined>, {}>;
}, undefined>;

type OuterCall = Pick<CallContext, 'remainingMs' | 'signal'>;

type OutputOf<D> = D extends MethodDefinition<MethodKind, infer _In, infer Out> ? Out : never;

interface PacketNetwork {
    closePath(from: SocketAddress, to: SocketAddress, path: MemoryPath): void;
    isCut(from: SocketAddress, to: SocketAddress): boolean;
    openPath(from: SocketAddress, to: SocketAddress): MemoryPath;
    reset(client: MemoryConnection): void;
}

interface PacketSource {
    readonly confirmed: boolean;
    fill(native: NativeConnection, hasBacklog: boolean): 'done' | 'more';
    readonly heardMs: number;
    readonly path: QuicPath;
    readonly state: ConnectionState;
    readonly usable: boolean;
    writePacket(native: NativeConnection, buffer: Buffer, segmentBytes?: number): number;
}

function parseAddress(text: string): SocketAddress;

function parseConfig(text: string, path: string): ConfigFile;

function parseFilter(text: string): Filter;

function parseMessage(text: string): unknown;

interface PartitionEvent {
    readonly atMs: number;
    readonly missing: readonly NodeId[];
    readonly share: number;
    readonly type: 'partitionSuspected' | 'partitionHealed';
}

type PartitionPolicy = (report: PartitionReport) => 'fail' | 'hold';

interface PartitionReport {
    readonly liveCount: number;
    readonly missing: readonly NodeId[];
    readonly share: number;
}

interface PathContext extends BatchedSocket {
    readonly clock: Clock;
    readonly counters: EndpointCounters;
    readonly random: Random;
}

interface PathOptions {
    readonly clock: Clock;
    readonly defer: (run: () => void) => void;
    readonly delayMs: (bytes?: number) => number;
    readonly resendDelayMs: (heldMs: number) => number;
}

class PathValidation {
    constructor(address: SocketAddress, random: Random, nowMs: number);
    readonly address: SocketAddress;
    readonly expiresMs: number;
    isAnswer(first: number, second: number): boolean;
    onReceived(bytes: number): void;
    sendChallenge(native: NativeConnection, nowMs: number, write: (buffer: Buffer) => number, send: (packet: Buffer, hasChallenge: boolean) => void): void;
}

function pauseSchedule(metadata: Metadata, name: string): Promise<void>;

interface PeerCalls {
    cluster: number;
    compressedBytes: number;
    connections: number;
    readonly fingerprint: string;
    following: number;
    users: number;
    readonly usersByClass: Record<TrafficClass, number>;
    withoutMessage: number;
}

class PeerCertificates {
    check(chain: readonly Uint8Array[], purpose: CertificatePurpose, expected: PeerExpectation, trust: PeerTrust, wallMs: number): PeerCheck;
}

type PeerCheck = {
    readonly accepted: true;
    readonly identity: PeerIdentity;
} | {
    readonly accepted: false;
    readonly why: string;
};

class PeerCosts {
    constructor(clock: Clock, measure?: () => CpuUsage);
    accountOf(fingerprint: string): CostAccount;
    isRefused(fingerprint: string): boolean;
    refuse(fingerprint: string): void;
}

interface PeerExpectation {
    readonly id?: NodeId | undefined;
    readonly role?: NodeRole | undefined;
}

interface PeerIdentity {
    readonly fingerprint: string;
    readonly id: NodeId;
    readonly notAfterMs: number;
    readonly organizations?: readonly string[];
    readonly role: NodeRole;
}

class PeerQueue {
    bytes: number;
    readonly datagrams: FixedQueue<QueuedDatagram>;
    iteration: number;
    sendIteration: number;
    sendMs: number;
    spentMs: number;
}

type Peers = string | readonly string[] | Readonly<Record<string, string>>;

interface PeerTrust {
    readonly authorities: readonly X509Certificate[];
    readonly denied: ReadonlySet<string>;
}

interface PickContext {
    excluded: readonly Candidate[] | undefined;
    hashKey: string | undefined;
    readonly random: Random;
    usabilityMin: Usability;
    zone: string | undefined;
}

const PRESET_NAMES: readonly ['local', 'lan', 'cloud', 'wan', 'development'];

const PRESET_TEXTS: Readonly<Record<PresetName, string>>;

type PresetName = (typeof PRESET_NAMES)[number];

const PRESETS: Readonly<Record<PresetName, Options>>;

class Prng implements Random {
    constructor(seed: string | number);
    bytes(size: number): Uint8Array;
    chance(probability: number): boolean;
    float(): number;
    fork(name: string): Prng;
    int(bound: number): number;
    next(): number;
    readonly seed: string;
    shuffle<T>(items: T[]): T[];
}

interface ProcessName {
    readonly boot: string;
    readonly hasKernelLock?: boolean;
    readonly host: string;
    readonly namespace: string;
    readonly pid: number;
    readonly started: string;
}

interface ProcessOptions {
    readonly graceMs?: Duration | undefined;
    readonly killPrograms?: ThreadOptions['killPrograms'];
    readonly processes?: number | undefined;
    readonly whenBroken?: ThreadOptions['whenBroken'];
}

interface ProposeOptions {
    readonly priority?: CommandPriority | undefined;
    readonly timeoutMs?: number | undefined;
}

type ProxyDirection = 'toTarget' | 'toClient';

interface ProxyPath {
    readonly bytesPerSecond: number;
    readonly delayMs: number;
    readonly duplicateRate: number;
    readonly jitterMs: number;
    readonly lossRate: number;
    readonly reorderMs: number;
    readonly reorderRate: number;
}

interface PutOp {
    readonly keepsLease?: boolean;
    readonly keepsValue?: boolean;
    readonly key: string;
    readonly lease: number;
    readonly returnPrevious: boolean;
    readonly type: 'put';
    readonly value: Uint8Array;
}

interface PutOptions extends WriteOptions {
    readonly lease?: number | {
        readonly id: number;
    } | undefined;
    readonly returnPrevious?: boolean | undefined;
}

interface PutReply {
    readonly previous: KeyValue | undefined;
    readonly type: 'put';
}

interface PutResult {
    readonly previous: MetadataEntry | undefined;
    readonly revision: number;
}

interface QueuedDatagram {
    readonly connection: unknown;
    readonly datagram: Buffer;
    readonly isLast: boolean;
    readonly isWhole: boolean;
    readonly segmentBytes: number;
}

interface QueuePlace {
    readonly key: string;
    readonly lease: MetadataLease;
    readonly revision: number;
}

interface QueueStatus {
    readonly busySlots: number;
    readonly method: string;
    readonly oldestWaitMs: number;
    readonly slots: number;
    readonly tag?: string;
    readonly waiting: number;
}

class QuicConnection implements Connection, QuicStreamCarrier, PacketSource {
    constructor(endpoint: QuicConnectionHost, remote: SocketAddress, target?: ConnectTarget, handler?: ConnectionHandler);
    abandon(): void;
    readonly ackDelay: AckDelay;
    readonly buffers: BufferAccount;
    close(code: number, reason: string): void;
    closeWith(reason: CloseReason): void;
    get confirmed(): boolean;
    get datagramSize(): DatagramSize | undefined;
    get earlyData(): boolean;
    fail(message: string): void;
    fill(native: NativeConnection, hasBacklog: boolean): 'done' | 'more';
    get heardMs(): number;
    housekeep(nowMs: number): void;
    readonly initiator: boolean;
    get isBehind(): boolean;
    get isListed(): boolean;
    get isSilent(): boolean;
    keepOpen(untilMs: number): void;
    get local(): SocketAddress;
    get native(): NativeConnection | undefined;
    onStalled(): void;
    onStream(stream: Stream): StreamHandler;
    onWholeMessage(): void;
    onWornOut(): void;
    openStream(trafficClass: TrafficClass, handler: StreamHandler, options?: {
        readonly unidirectional?: boolean;
    }): Stream | undefined;
    readonly path: QuicPath;
    get peer(): PeerIdentity | undefined;
    get peerQueue(): PeerQueue;
    poll(): void;
    receive(datagrams: Buffer, isLast: boolean, segmentBytes?: number, from?: SocketAddress): void;
    receiveFragments(fragments: Buffer, isLast: boolean): void;
    receiveReset(datagram: Buffer, host: string, port: number): boolean;
    recheckPeer(denied: ReadonlySet<string>, wallMs: number): void;
    refuse(reason: CloseReason): void;
    get remote(): SocketAddress;
    requestFlush(now: boolean): void;
    get resumed(): boolean;
    readonly rttMs: () => number;
    scheduled: boolean;
    start(native: NativeConnection, remote: SocketAddress, isValidated: boolean, fragmentBytes: number | undefined): void;
    get state(): ConnectionState;
    readonly streamsLeft: () => StreamsLeft;
    get unsentBytes(): number;
    get usable(): boolean;
    whyNotOpen(waitedMs: number): string;
    writePacket(native: NativeConnection, buffer: Buffer, segmentBytes?: number): number;
}

interface QuicConnectionHost extends QuicStreamContext, SenderContext, HandshakeContext, PathContext {
    accept(connection: QuicConnection): ConnectionHandler | undefined;
    readonly address: SocketAddress;
    readonly buffers: BufferBudget;
    ended(connection: QuicConnection): void;
    forget(connection: QuicConnection): void;
    readonly inbox: Pick<DatagramInbox<QuicConnection>, 'unauthenticated' | 'queueOf'>;
    readonly lateAcks: DelayedAcks;
    readonly logger: Logger;
    refusePeer(connection: QuicConnection): void;
    schedule(connection: QuicConnection): void;
    waitForSocket(connection: QuicConnection): void;
}

class QuicEndpoint extends TlsEndpoint<TlsContext, QuicConnection> implements NodeEndpoint, QuicConnectionHost {
    constructor(given: QuicEndpointOptions_2, engine: Engine, tls: TlsContext, socket: DatagramSocket);
    // @deprecated (undocumented)
    accept(connection: Connection): ConnectionHandler | undefined;
    readonly address: SocketAddress;
    // @deprecated (undocumented)
    readonly backdatesPackets: boolean;
    // @deprecated (undocumented)
    readonly batch: DatagramBatch;
    // @deprecated (undocumented)
    readonly burstBytes: number;
    // @deprecated (undocumented)
    readonly certificates: PeerCertificates;
    connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
    connections(): IterableIterator<Connection>;
    datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel;
    // @deprecated (undocumented)
    ended(connection: QuicConnection): void;
    readonly engine: EngineName;
    // @deprecated (undocumented)
    forget(connection: QuicConnection): void;
    // @deprecated (undocumented)
    readonly garbage: YoungCollector | undefined;
    // @deprecated (undocumented)
    readonly inbox: DatagramInbox<QuicConnection>;
    // @deprecated (undocumented)
    readonly lateAcks: DelayedAcks;
    listen(accept: (connection: Connection) => ConnectionHandler): void;
    readonly longPackets: Exclude<TransportOptions['longPackets'], 'auto'>;
    protected onTlsReloaded(): void;
    readonly options: TransportOptions;
    // @deprecated (undocumented)
    readonly peerCosts: PeerCosts;
    // @deprecated (undocumented)
    readonly receiveBuffer: Buffer<ArrayBuffer>;
    // @deprecated (undocumented)
    refusePeer(input: QuicConnection): void;
    // @deprecated (undocumented)
    schedule(connection: QuicConnection): void;
    // @deprecated (undocumented)
    readonly scheduler: SendSchedulerFactory;
    get segmentation(): string;
    // @deprecated (undocumented)
    readonly sessions: SessionCache;
    protected shutDown(reason: string): Promise<void>;
    // @deprecated (undocumented)
    readonly socket: DatagramSocket;
    get socketBuffers(): SocketBuffers;
    // @deprecated (undocumented)
    waitForSocket(connection: QuicConnection): void;
}

interface QuicEndpointOptions extends Omit<QuicEndpointOptions_2, 'transport' | 'buffers' | 'peerCosts' | 'lastLossMs'> {
    // @deprecated
    readonly buffers?: BufferBudget | undefined;
    // @deprecated (undocumented)
    readonly peerCosts?: QuicEndpointOptions_2['peerCosts'];
    readonly transport?: TransportOptions_2 | undefined;
}

interface QuicEndpointOptions_2 extends TlsEndpointOptions {
    readonly lastLossMs?: FollowUpContext['lastLossMs'] | undefined;
    readonly peerCosts?: PeerCosts | undefined;
    readonly scheduler: SendSchedulerFactory;
    readonly transport: TransportOptions;
}

class QuicPath {
    constructor(context: PathContext, remote: SocketAddress, isClient: boolean);
    accepts(bytes: number, host: string, port: number, via: BatchedSocket, isConfirmed: boolean): boolean;
    acceptsReset(host: string, port: number): boolean;
    mayMigrate(native: NativeConnection): boolean;
    get newAddress(): PathValidation | undefined;
    onResponse(native: NativeConnection, first: number, second: number): void;
    probeIfUnresponsive(nowMs: number, sentBytes: number): void;
    receiveFrom(native: NativeConnection, datagram: Buffer, from: SocketAddress): boolean;
    remote: SocketAddress;
    start(remote: SocketAddress): void;
    via: BatchedSocket;
    whyNoHandshake(timeoutMs: number): string;
}

interface QuicStreamCarrier {
    readonly buffers: BufferAccount;
    closeWith(reason: CloseReason): void;
    readonly heardMs: number;
    readonly initiator: boolean;
    readonly native: NativeConnection | undefined;
    onStalled(): void;
    onStream(stream: Stream): StreamHandler;
    onWholeMessage(): void;
    readonly path: {
        onResponse(native: NativeConnection, first: number, second: number): void;
    };
    requestFlush(now: boolean): void;
    rttMs(): number;
    readonly usable: boolean;
}

type QuicStreamContext = ReaderContext & WriterContext;

interface Random {
    bytes(size: number): Uint8Array;
    float(): number;
    int(bound: number): number;
}

interface RangeKeysOptions extends ReadOptions {
    readonly keysOnly?: boolean | undefined;
    readonly limit?: number | undefined;
}

interface RangeOp {
    readonly countOnly: boolean;
    readonly countsAll?: boolean;
    readonly keysOnly: boolean;
    readonly limit: number;
    readonly range: KeyRange;
    readonly revision: number;
    readonly skippedMax?: number;
    readonly type: 'range';
}

interface RangeReply {
    readonly count: number;
    readonly items: readonly KeyValue[];
    readonly more: boolean;
    readonly next?: string;
    readonly type: 'range';
}

interface RangeResult {
    readonly items: readonly MetadataEntry[];
    readonly more: boolean;
    readonly revision: number;
}

interface Reach {
    readonly datagrams?: {
        readonly bytes: number;
        readonly bytesMax: number;
    };
    readonly problems: readonly ReachProblem[];
    readonly to: string;
}

interface ReachProblem {
    readonly address: string;
    readonly trafficClass: TrafficClass_2;
    readonly why: string;
}

type ReadableFile = Pick<DiskFile, 'read' | 'readInto' | 'sizeBytes' | 'close'>;

function readCertificate(file: string): CertificateInfo;

function readDenyList(dir: string): string[];

interface ReaderContext {
    readonly budget: LoopBudget;
    readonly clock: Clock;
    readonly counters: EndpointCounters;
    readonly garbage: YoungCollector | undefined;
    readonly receiveBuffer: Buffer;
}

interface Readiness extends Implementation {
    setReady(): void;
    setUnready(reason: string | Error): void;
}

function readiness(name: string, options?: ReadinessOptions): Readiness;

interface ReadinessOptions {
    readonly check?: ((context: {
        readonly signal: AbortSignal;
    }) => unknown) | undefined;
    readonly intervalMs?: Duration | undefined;
    readonly timeoutMs?: Duration | undefined;
}

interface ReadOptions extends MetadataCallOptions {
    readonly consistency?: Consistency | undefined;
    readonly revision?: number | undefined;
}

type Reason = RpcReason | SetupReason;

interface ReasonRow {
    readonly againstPeer: boolean;
    readonly arrived: RequestProgress;
    readonly code: RpcCode;
    readonly maybeExecuted: boolean;
    readonly meaning: string;
    readonly passing: 'yes' | 'unknown' | 'no';
    readonly remedy: string;
    readonly retryable: boolean;
}

const REASONS: Readonly<Record<Reason, ReasonRow>>;

type ReceivedStream<D, Message> = [D] extends [{
    readonly kind: 'unary';
}] ? AsyncIterable<Message> : D extends {
    readonly streamRequest: infer Schema extends StandardSchemaV1;
} ? {
    readonly request: StandardSchemaV1.InferOutput<Schema>;
    readonly messages: AsyncIterable<Message>;
} : AsyncIterable<Message>;

class RecordingConnection implements ConnectionHandler {
    readonly closes: CloseReason[];
    connection: Connection | undefined;
    onClosed(_connection: Connection, reason: CloseReason): void;
    onOpen(connection: Connection): void;
    onStream(connection: Connection, stream: Stream): StreamHandler;
    opened: ((connection: Connection) => void) | undefined;
    readonly opens: {
        readonly state: ConnectionState;
        readonly peer: PeerIdentity | undefined;
    }[];
    serve: ((stream: RecordingStream, connection: Connection) => void) | undefined;
    readonly streams: RecordingStream[];
}

class RecordingStream implements StreamHandler {
    readonly chunks: Buffer[];
    closed: boolean;
    get data(): Buffer;
    drains: number;
    fins: number;
    onData(data: Buffer, fin: boolean): void;
    onDrained(): void;
    onReset(code: number): void;
    onStopped(code: number): void;
    react: ((data: Buffer, fin: boolean, stream: RecordingStream) => void) | undefined;
    readonly resets: number[];
    sizeBytes: number;
    readonly stops: number[];
    stream: Stream | undefined;
    get text(): string;
    readonly violations: string[];
}

function recoverCluster(dataDir: string, options?: RecoveryOptions): Promise<RecoveryReport>;

interface RecoveredGroup {
    readonly commitIndex: number;
    readonly group: number;
    readonly lastIndex: number;
    readonly lastTerm: number;
}

interface RecoveryOptions {
    readonly dryRun?: boolean;
    readonly logger?: Logger;
}

interface RecoveryReport {
    readonly clusterId: string | undefined;
    readonly director: string;
    readonly formerClusterId: string;
    readonly groups: readonly RecoveredGroup[];
    readonly keys: number;
    readonly lastWrite: string | undefined;
    readonly lost: readonly string[];
    readonly revision: number;
}

interface RegistrationCounters {
    failures: number;
    registrations: number;
    renewals: number;
}

type RegistryChange = {
    readonly type: 'put';
    readonly revision: number;
    readonly worker: WorkerRecord;
} | {
    readonly type: 'removed';
    readonly revision: number;
    readonly id: NodeId;
    readonly instance: string;
    readonly cause: RemovalCause;
};

interface RegistrySnapshot {
    readonly epoch: string;
    readonly revision: number;
    readonly workers: readonly WorkerRecord[];
}

class RegistryWatcher {
    constructor(deps: RegistryWatcherDependencies);
    close(): Promise<void>;
    get closed(): AbortSignal;
    get director(): NodeChannel | undefined;
    readonly directors: DirectorLocator;
    firstSnapshot(timeoutMs: number): Promise<void>;
    get isConnected(): boolean;
    get lastError(): RpcError | undefined;
    start(): void;
}

interface RegistryWatcherDependencies extends LocatorDependencies {
    readonly logger: Logger;
    readonly reconnect: BackoffOptions;
    readonly table: WorkerTable;
}

type RemovalCause = 'deregistered' | 'expired' | 'replaced';

function removeFromDenyList(dir: string, fingerprint: string): boolean;

function removeSchedule(metadata: Metadata, name: string): Promise<void>;

function reopenable<Message>(open: () => AsyncIterable<Message> | Iterable<Message> | ReadableStream<Message> | PromiseLike<AsyncIterable<Message> | Iterable<Message> | ReadableStream<Message>>): AsyncIterable<Message>;

function repairLog(dir: string, options?: RepairOptions): Promise<RepairReport>;

interface RepairOptions {
    readonly discardDamaged?: boolean;
}

interface RepairReport {
    readonly directory: string;
    readonly groups: readonly GroupRepair[];
}

interface ReplicatedGroup {
    readonly appliedIndex: LogIndex;
    readonly id: GroupId;
    readonly leadership: LeadershipView;
    onLeadership(listener: (view: LeadershipView) => void): () => void;
    propose(command: Uint8Array, options?: ProposeOptions): Promise<Uint8Array>;
    readBarrier(consistency: Consistency, options?: {
        readonly timeoutMs?: number | undefined;
    }): Promise<void>;
    submit(command: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void;
    submitAll(commands: Uint8Array, count: number, options: ProposeOptions | undefined, settle: CommandSettle): void;
}

type ReplyTo<Command extends KvCommand> = KvReply & {
    readonly answer: Extract<KvAnswer, {
        readonly type: (typeof ANSWERS)[Command['type']];
    }>;
};

interface RequestMemory {
    give(fingerprint: string, bytes: number): void;
    take(fingerprint: string, bytes: number): boolean;
}

type RequestOptions = Pick<AdminOptions, 'signal' | 'timeoutMs'>;

type RequestProgress = 'no' | 'unknown' | 'atNode' | 'atHandler';

interface Reserve<L extends RoutedWorker> {
    seek(route: WorkerRoute<L>, subset?: readonly L[]): void;
}

function restoreBackup(backup: Buffer, dataDir: string): Promise<BackupHeader>;

function resumeSchedule(metadata: Metadata, name: string): Promise<void>;

class RetryBudget {
    constructor(options: RetryBudgetOptions);
    deposit(): void;
    get tokens(): number;
    readonly tokensMax: number;
    withdraw(): boolean;
}

interface RetryBudgetOptions {
    readonly tokensMax: number;
    readonly tokensPerSuccess: number;
}

interface RetryOptions {
    readonly attemptsMax: number;
    readonly backoff: BackoffOptions;
    readonly budget: RetryBudget;
}

interface RoutedWorker extends Candidate {
    readonly overloadedUntilMs?: number;
    readonly record: WorkerRecord;
}

class Router<L extends RoutedWorker = RoutedWorker> {
    constructor(strategy: Strategy, random: Random, source: () => readonly L[], reserve?: Reserve<L>, subsets?: SubsetOptions, clock?: Clock);
    advertised(name: string): MethodRef | undefined;
    hasRouted(method: string): boolean;
    invalidate(): void;
    get known(): readonly L[];
    pick(route: WorkerRoute<L>, options: ClusterCallOptions | undefined, excluded?: readonly L[]): L | undefined;
    pickAlive(route: WorkerRoute<L>, options: ClusterCallOptions | undefined, excluded: readonly L[], nowMs: number): L | undefined;
    reportShortage(route: WorkerRoute<L>): void;
    route(method: string, filterText: string | undefined): WorkerRoute<L>;
}

const RPC_CODES: readonly ['CANCELLED', 'UNKNOWN', 'INVALID_ARGUMENT', 'DEADLINE_EXCEEDED', 'NOT_FOUND', 'ALREADY_EXISTS', 'PERMISSION_DENIED', 'RESOURCE_EXHAUSTED', 'FAILED_PRECONDITION', 'ABORTED', 'OUT_OF_RANGE', 'UNIMPLEMENTED', 'INTERNAL', 'UNAVAILABLE', 'DATA_LOSS', 'UNAUTHENTICATED'];

const RPC_REASONS: {
    readonly NOT_LEADER: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'UNAVAILABLE';
        readonly meaning: 'the director is not the leader';
        readonly remedy: 'the client finds the leader automatically';
    };
    readonly NO_LEADER: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'UNAVAILABLE';
        readonly meaning: 'no leader was found in time: an election is running or there is no quorum';
        readonly remedy: 'retry; if it persists, check `flotilla status`';
    };
    readonly PROPOSAL_LOST: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'ABORTED';
        readonly meaning: 'the leader changed before the command was committed; it was not executed';
        readonly remedy: 'retry the command';
    };
    readonly PROPOSAL_UNKNOWN: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'the leader was lost before it replied; the command may have been executed, or may still be';
        readonly remedy: 'retry in the same session, or read the state to check';
    };
    readonly PROPOSALS_FULL: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly meaning: 'uncommitted commands have reached raft.uncommittedBytesMax';
        readonly remedy: 'reduce the write concurrency; look for a slow follower or disk';
    };
    readonly MEMBERSHIP_BUSY: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'FAILED_PRECONDITION';
        readonly meaning: 'another membership change or a leadership transfer is running, the leader was just elected, or the target of a transfer does not answer';
        readonly remedy: 'retry shortly';
    };
    readonly MEMBERSHIP_INVALID: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'INVALID_ARGUMENT';
        readonly meaning: 'a member is unknown, listed twice or has the wrong role, or no majority of running voters would remain';
        readonly remedy: 'check the members with `flotilla status`';
    };
    readonly MEMBER_NOT_CAUGHT_UP: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'FAILED_PRECONDITION';
        readonly meaning: 'the learner is too far behind to become a voter';
        readonly remedy: 'promote it when `flotilla status` shows that it has caught up';
    };
    readonly MEMBER_UNKNOWN: {
        readonly code: 'NOT_FOUND';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'the director is not a member of the group';
        readonly remedy: 'add it with `flotilla member add`';
    };
    readonly MEMBER_CLAIMED: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'FAILED_PRECONDITION';
        readonly meaning: 'the member was previously started with another data directory';
        readonly remedy: 'run `flotilla member remove`, add it again, and start it with `--join`';
    };
    readonly CLUSTER_MISMATCH: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'FAILED_PRECONDITION';
        readonly meaning: 'the director belongs to another cluster';
        readonly remedy: 'check `--peers`, `--join` and the data directory';
    };
    readonly GROUP_UNKNOWN: {
        readonly code: 'NOT_FOUND';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'the director runs no group with that id';
        readonly remedy: 'add it to the `groups` option of all directors';
    };
    readonly GROUP_WAITING: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'UNAVAILABLE';
        readonly meaning: 'the group was added to an existing cluster and has not started on this director';
        readonly remedy: 'add it to `groups` on the directors named in the message, and restart them';
    };
    readonly LEASE_UNKNOWN: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'NOT_FOUND';
        readonly meaning: 'the registration lease has expired or is unknown';
        readonly remedy: 'the worker registers again automatically';
    };
    readonly WORKER_ID_IN_USE: {
        readonly code: 'ALREADY_EXISTS';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'a worker with the same id is running at another address';
        readonly remedy: 'stop that worker, or choose another `id`';
    };
    readonly KV_INVALID: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'INVALID_ARGUMENT';
        readonly meaning: 'the command is malformed, such as an empty key or a key written twice in one transaction';
        readonly remedy: 'correct the command';
    };
    readonly KV_TOO_LARGE: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'OUT_OF_RANGE';
        readonly meaning: 'a key, value, transaction or range exceeds its limit';
        readonly remedy: 'split it, or store large values elsewhere and keep a reference';
    };
    readonly KV_RESERVED: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'PERMISSION_DENIED';
        readonly meaning: 'keys that begin with U+0000 are reserved for the cluster';
        readonly remedy: 'choose another key';
    };
    readonly KV_FULL: {
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'the store has reached its memory, size or lease limit, or the limit for the key prefix';
        readonly remedy: 'delete keys, or raise `metadata.memoryBytesMax` on all directors or the prefix limit';
    };
    readonly KV_COMPACTED: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'OUT_OF_RANGE';
        readonly meaning: 'the requested revision has been compacted';
        readonly remedy: 'read the current state and watch from its revision';
    };
    readonly KV_WATCH_LIMIT: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly meaning: 'the directors had no capacity for another watch of this client for 5 s';
        readonly remedy: 'close watches, watch a prefix instead of many keys, or raise the option named in the message';
    };
    readonly KV_REVISION_FUTURE: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: true;
        readonly passing: 'yes';
        readonly code: 'OUT_OF_RANGE';
        readonly meaning: 'the director has not reached the requested revision yet';
        readonly remedy: 'retry later, or read without a revision';
    };
    readonly KV_LEASE_UNKNOWN: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'NOT_FOUND';
        readonly meaning: 'the lease has expired, was revoked or never existed';
        readonly remedy: 'grant a new lease and put the keys again';
    };
    readonly KV_LEASE_EXISTS: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'ALREADY_EXISTS';
        readonly meaning: 'the requested lease id is in use';
        readonly remedy: 'choose another id, or let the store assign one';
    };
    readonly KV_KEY_UNKNOWN: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'NOT_FOUND';
        readonly meaning: 'a put asked to keep the value or lease of a key that does not exist';
        readonly remedy: 'put the key with an explicit value and lease';
    };
    readonly KV_NOT_CAPABLE: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'FAILED_PRECONDITION';
        readonly meaning: 'a director runs an older version that does not support the command';
        readonly remedy: 'upgrade all directors';
    };
    readonly KV_SESSION_EXPIRED: {
        readonly code: 'FAILED_PRECONDITION';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'the client session has expired, so the outcome of a pending command is unknown';
        readonly remedy: 'read the state to check, then open a new session';
    };
    readonly KV_REPLY_FORGOTTEN: {
        readonly code: 'FAILED_PRECONDITION';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'the command was already executed, but its stored reply has been evicted';
        readonly remedy: 'read the state to check; acknowledge replies sooner';
    };
    readonly LOCK_LOST: {
        readonly code: 'ABORTED';
        readonly retryable: true;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'the lease of a held lock or election has ended';
        readonly remedy: 'stop the protected work, then acquire it again';
    };
    readonly DISK_FULL: {
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'a majority of the directors are out of disk space; reads and deletes still work';
        readonly remedy: 'free space on the directors named in the message, or delete keys';
    };
    readonly JOBS_FULL: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly meaning: 'jobs have reached their quota';
        readonly remedy: 'wait, keep fewer ended jobs, or raise `metadata.jobBytesMax`';
    };
    readonly JOB_UNKNOWN: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'NOT_FOUND';
        readonly meaning: 'the job was never submitted, or is no longer kept';
        readonly remedy: 'check its method and id';
    };
    readonly JOB_ID_CONFLICT: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'ALREADY_EXISTS';
        readonly meaning: "a child's id belongs to a job with another input, to one whose input is unknown because it succeeded before 0.6.0, or to a protected one";
        readonly remedy: "set `matchBy: 'id'` if the id alone names the work; to do the work again, give the child another id or remove that job";
    };
    readonly JOB_CONDITION_FAILED: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'FAILED_PRECONDITION';
        readonly meaning: "a condition of the submit's transaction does not hold";
        readonly remedy: 'read the keys again';
    };
    readonly JOB_INTERRUPTED: {
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'ABORTED';
        readonly maybeExecuted: true;
        readonly meaning: 'the job may have run in part, and is not started again automatically';
        readonly remedy: 'check its effects, then `flotilla jobs retry`';
    };
    readonly JOB_CLAIM_LOST: {
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'CANCELLED';
        readonly maybeExecuted: true;
        readonly meaning: 'the leader has given up this attempt of a job, which may continue on another worker';
        readonly remedy: "stop working, and leave the job's children running";
    };
    readonly JOB_CANCELLED: {
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'CANCELLED';
        readonly maybeExecuted: true;
        readonly meaning: 'the job was cancelled';
        readonly remedy: 'to run it, `flotilla jobs retry`';
    };
    readonly SCHEDULE_UNKNOWN: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'NOT_FOUND';
        readonly meaning: 'no worker has defined a schedule of this name';
        readonly remedy: 'see `flotilla schedules`';
    };
    readonly SCHEDULE_IN_USE: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'FAILED_PRECONDITION';
        readonly meaning: 'a running worker defines the schedule';
        readonly remedy: 'pause it, or deploy workers without it';
    };
    readonly APPLICATION: {
        readonly code: 'UNKNOWN';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'the handler threw an application error';
        readonly remedy: 'see the message and details; the handler chooses the code';
    };
    readonly HANDLER_FAILED: {
        readonly code: 'INTERNAL';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: true;
        readonly passing: 'unknown';
        readonly meaning: 'the handler threw an error that is not an RpcError, or its thread or process crashed';
        readonly remedy: "search the server log for the error's failureId; the error text is not sent to callers";
    };
    readonly CANCELLED_BY_CALLER: {
        readonly code: 'CANCELLED';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'unknown';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'the caller aborted the signal, stopped reading the stream or closed the client';
        readonly remedy: 'no action needed';
    };
    readonly DEADLINE: {
        readonly code: 'DEADLINE_EXCEEDED';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'unknown';
        readonly againstPeer: true;
        readonly passing: 'unknown';
        readonly meaning: 'the call timed out';
        readonly remedy: 'raise `timeoutMs`, or find out why the worker is slow';
    };
    readonly METHOD_UNKNOWN: {
        readonly code: 'UNIMPLEMENTED';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'no node that could serve the call has a method of that name';
        readonly remedy: 'check the name and the deployed version';
    };
    readonly MESSAGE_TOO_LARGE: {
        readonly code: 'OUT_OF_RANGE';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'unknown';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'a message exceeds messageBytesMax or has too many values';
        readonly remedy: 'stream it in parts; if it has too many bytes, you can raise `rpc.messageBytesMax` on both sides';
    };
    readonly MESSAGE_UNDECODABLE: {
        readonly code: 'INVALID_ARGUMENT';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'the message cannot be decoded';
        readonly remedy: 'check the encoding against the wire protocol';
    };
    readonly INPUT_INVALID: {
        readonly code: 'INVALID_ARGUMENT';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'unknown';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'the input or a call option is invalid; details.issues lists schema violations';
        readonly remedy: 'correct the input';
    };
    readonly OUTPUT_INVALID: {
        readonly code: 'INTERNAL';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: true;
        readonly passing: 'unknown';
        readonly meaning: 'the handler’s output does not match the method’s schema';
        readonly remedy: 'fix the handler';
    };
    readonly KIND_MISMATCH: {
        readonly code: 'FAILED_PRECONDITION';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'the method was called as the wrong kind, such as unary instead of streaming';
        readonly remedy: 'use the same service definition on both sides';
    };
    readonly OVERLOADED: {
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'the node has reached its concurrency limit, or is too busy to start or finish the call in time';
        readonly remedy: 'wait for `retryAfterMs`, add capacity, or raise the limit if the message names one';
    };
    readonly CALLS_EXHAUSTED: {
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'no';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'in-flight calls use all call ids of the connection';
        readonly remedy: 'lower the concurrency or use more clients';
    };
    readonly DRAINING: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'the node accepts no new calls: it is shutting down or, with details.unready, is not ready';
        readonly remedy: 'the client tries another worker automatically';
    };
    readonly STARTING: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'the worker has not received the access rules from a director yet';
        readonly remedy: 'the client retries automatically';
    };
    readonly CONNECT_FAILED: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'no';
        readonly againstPeer: true;
        readonly passing: 'yes';
        readonly meaning: 'the connection to the node failed; the call was not sent';
        readonly remedy: 'check that the node is running, and its address and certificates';
    };
    readonly CONNECTION_LOST: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: true;
        readonly arrived: 'unknown';
        readonly againstPeer: true;
        readonly passing: 'yes';
        readonly meaning: 'the connection was lost during the call, which may have been executed';
        readonly remedy: 'retry only idempotent methods';
    };
    readonly NOT_CONNECTED: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'no';
        readonly againstPeer: true;
        readonly passing: 'yes';
        readonly meaning: 'the node is unreachable, and the call does not wait for it';
        readonly remedy: 'set `waitForReady`, or retry later';
    };
    readonly NO_WORKER: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'no';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'no available worker serves the method and matches the filter';
        readonly remedy: 'check the filter and `flotilla members`';
    };
    readonly EARLY_DATA_REFUSED: {
        readonly code: 'FAILED_PRECONDITION';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'a non-idempotent call arrived as 0-RTT data, which can be replayed';
        readonly remedy: 'the client resends it after the handshake';
    };
    readonly STREAM_LIMIT: {
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'no';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'the peer’s stream limit is reached';
        readonly remedy: 'close streams, or raise `streamsMax` (of `transport` or the class) on the server';
    };
    readonly PEER_VIOLATION: {
        readonly code: 'INTERNAL';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: true;
        readonly passing: 'unknown';
        readonly meaning: 'the peer violated the wire protocol';
        readonly remedy: 'check that both sides run compatible versions';
    };
    readonly UNAUTHENTICATED: {
        readonly code: 'UNAUTHENTICATED';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'no';
        readonly againstPeer: true;
        readonly passing: 'no';
        readonly meaning: 'the peer’s certificate is missing, expired, denied or does not match its claimed identity';
        readonly remedy: 'renew the certificate or remove it from the deny list';
    };
    readonly QUEUE_FULL: {
        readonly code: 'RESOURCE_EXHAUSTED';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'no';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: '`rpc.queuedCallsMax` calls of the method are already waiting for a slot';
        readonly remedy: 'add workers, slow down or raise the option';
    };
    readonly FORBIDDEN: {
        readonly maybeExecuted: false;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly retryable: false;
        readonly passing: 'no';
        readonly code: 'PERMISSION_DENIED';
        readonly meaning: 'the certificate lacks a permission, which `details.right` names';
        readonly remedy: 'use another certificate, or run `flotilla access grant`';
    };
    readonly CLOSED: {
        readonly code: 'CANCELLED';
        readonly retryable: false;
        readonly maybeExecuted: false;
        readonly arrived: 'unknown';
        readonly againstPeer: false;
        readonly passing: 'unknown';
        readonly meaning: 'the client, worker or director was closed';
        readonly remedy: 'do not use it after `close()`';
    };
    readonly ACTOR_MOVED: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: false;
        readonly arrived: 'atNode';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'the worker does not own the actor; `details.worker` names the owner, if any';
        readonly remedy: 'the client calls the owner, or waits for one';
    };
    readonly ACTOR_LOST: {
        readonly code: 'UNAVAILABLE';
        readonly retryable: true;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'yes';
        readonly meaning: 'the actor was deactivated during the call, which may have saved its change';
        readonly remedy: 'reopen streams; retry only idempotent calls';
    };
    readonly ACTOR_CYCLE: {
        readonly code: 'FAILED_PRECONDITION';
        readonly retryable: false;
        readonly maybeExecuted: true;
        readonly arrived: 'atHandler';
        readonly againstPeer: false;
        readonly passing: 'no';
        readonly meaning: 'an actor called itself, or actors wait for each other';
        readonly remedy: 'pass the data with the call instead of calling back';
    };
};

class RpcChannel extends CompleteRpcChannel {
    constructor(options: ChannelOptions);
}

type RpcCode = (typeof RPC_CODES)[number];

class RpcError extends Error {
    constructor(code: RpcCode, message: string, options?: RpcErrorOptions);
    asMaybeExecuted(): RpcError;
    readonly attempts?: readonly FailedAttempt[];
    readonly code: RpcCode;
    copy(changes?: RpcErrorOptions, message?: string): RpcError;
    readonly details: unknown;
    readonly failedNode?: string | undefined;
    readonly failureId?: string | undefined;
    static from(error: unknown): RpcError;
    readonly maybeExecuted: boolean;
    readonly name = "RpcError";
    static of(reason: RpcReason, message: string, options?: Omit<RpcErrorOptions, 'reason'>): RpcError;
    readonly reason: RpcReason;
    readonly retryable: boolean;
    readonly retryAfterMs: number | undefined;
}

interface RpcErrorOptions extends LoggedFailure {
    readonly attempts?: readonly FailedAttempt[] | undefined;
    readonly cause?: unknown;
    readonly details?: unknown;
    readonly maybeExecuted?: boolean;
    readonly reason?: RpcReason;
    readonly retryable?: boolean;
    readonly retryAfterMs?: number;
}

type RpcReason = keyof typeof RPC_REASONS;

class RpcServer extends CompleteRpcServer {
    constructor(options: ServerOptions_2);
}

type RunCommand = <Command extends KvCommand>(command: Command, timeoutMs: number) => Promise<ReplyTo<Command>>;

function runSchedule(metadata: Metadata, name: string): Promise<Date>;

interface RunStatus {
    readonly attempt: number;
    readonly endedAtMs?: number | undefined;
    readonly outcome: 'running' | 'succeeded' | 'failed' | 'interrupted';
    readonly scheduledAtMs: number;
    readonly startedAtMs: number;
    readonly worker: string;
}

interface Sample {
    readonly labels?: Readonly<Record<string, string>> | undefined;
    readonly part?: 'bucket' | 'sum' | 'count';
    readonly value: number;
}

declare namespace schedule {
    export {
        pauseSchedule,
        removeSchedule,
        resumeSchedule,
        runSchedule,
        JobContext,
        JobHandler,
        ScheduleOptions,
        schedule_2 as schedule,
        listSchedules,
        RunStatus,
        ScheduleStatus
    }
}
export { schedule }

function schedule_2(name: string, options: ScheduleOptions, handler: JobHandler): Implementation;

interface ScheduleOptions {
    readonly abandonRuns?: boolean | undefined;
    readonly cron?: string | undefined;
    readonly every?: Duration | undefined;
    readonly graceMs?: Duration | undefined;
    readonly interrupted?: 'skip' | 'retry' | undefined;
    readonly leaseMs?: Duration | undefined;
    readonly missed?: 'latest' | 'all' | 'skip' | undefined;
    readonly strictCron?: boolean | undefined;
    readonly timeoutMs?: Duration | undefined;
    readonly timeZone?: string | undefined;
}

interface SchedulerOptions {
    readonly bulkQuantumBytes: number;
    readonly controlReserveBytes: number;
    readonly streamQuantumBytes: number;
}

interface ScheduleStatus {
    readonly lastError?: {
        readonly scheduledAtMs: number;
        readonly message: string;
    } | undefined;
    readonly lastRun?: RunStatus | undefined;
    readonly name: string;
    readonly nextAtMs?: number | undefined;
    readonly paused?: boolean | undefined;
    readonly requestedAtMs?: number | undefined;
    readonly timetable: string;
}

interface SegmentInspection {
    readonly entries: number;
    readonly file: string;
    readonly firstIndex: number;
    readonly firstTerm: number;
    readonly lastIndex: number;
    readonly lastTerm: number;
    readonly records: number;
    readonly sequence: number;
    readonly sizeBytes: number;
    readonly snapshots: readonly number[];
    readonly state: 'clean' | 'torn' | 'damaged';
    readonly truncations: readonly number[];
    readonly usedBytes: number;
}

interface SelectableWorker extends RoutedWorker {
    countEnd(): void;
    countStart(): void;
}

interface SelectOptions {
    readonly hashKey?: string | undefined;
}

class SendBuffer {
    constructor(initialBytes?: number);
    append(chunk: Uint8Array): void;
    bytes: Buffer;
    clear(): void;
    commit(size: number): void;
    consume(size: number): void;
    end: number;
    get length(): number;
    reserve(size: number): number;
    start: number;
    view(sizeMax: number): Buffer;
}

interface SenderContext {
    readonly budget: LoopBudget;
    readonly burstBytes: number;
    readonly clock: Clock;
    readonly counters: EndpointCounters;
}

interface SendPick {
    bytesMax: number;
    streamId: number;
}

interface SendScheduler {
    add(streamId: number, trafficClass: TrafficClass): void;
    beginTurn(): void;
    blocked(streamId: number): void;
    markReady(streamId: number, bytesWaiting: number): void;
    pick(capacityBytes: number): SendPick | null;
    remove(streamId: number): void;
    sent(streamId: number, bytes: number, bytesWaiting: number): void;
    setClass(streamId: number, trafficClass: TrafficClass): void;
    setWindow(windowBytes: number, datagramBytes?: number): void;
    readonly turnLimited: boolean;
}

type SendSchedulerFactory = () => SendScheduler;

type SentInput<D> = D extends MethodDefinition<infer _Kind, infer _In, infer _Out, infer Raw> ? Accepted<Raw, InputOf<D>> : never;

type SentStream<D, Message> = D extends {
    readonly streamRequest: infer Schema extends StandardSchemaV1;
} ? {
    readonly request: Accepted<StandardSchemaV1.InferInput<Schema>, StandardSchemaV1.InferOutput<Schema>>;
    readonly messages: Inputs<Message>;
} : Inputs<Message>;

interface SequentialModel<State, Input, Output> {
    readonly initial: State;
    keyOf(state: State): string;
    step(state: State, input: Input, output: Output | undefined): {
        readonly state: State;
    } | undefined;
}

interface ServedMethod {
    readonly calls: MethodCalls;
    readonly compression: CompressionPolicy;
    readonly definition: AnyMethod;
    readonly handler: UntypedHandler;
    readonly isOfUsers: boolean;
    readonly isWork: boolean;
    readonly name: string;
    readonly right: string | undefined;
    readonly running: {
        count(by: 1 | -1): void;
    } | undefined;
    readonly slots: MethodSlots | undefined;
    readonly timer: HandlerTimer;
}

const SERVER_OPTIONS: Readonly<ServerOptions_3>;

interface ServerCounters {
    bulkCallsFailed: number;
    bulkCallsStarted: number;
    callsCancelled: number;
    callsFailed: number;
    callsShed: number;
    callsStarted: number;
    callsSucceeded: number;
    controlCallsFailed: number;
    controlCallsStarted: number;
    dataCallsFailed: number;
    dataCallsStarted: number;
    refusedConnections: number;
    refusedDraining: number;
    refusedEarlyData: number;
    refusedForbidden: number;
    refusedOverload: number;
    refusedUndecodable: number;
    refusedUnknownMethod: number;
    refusedUnready: number;
    violations: number;
}

interface ServerInterceptor {
    (next: UntypedHandler, method: MethodRef): UntypedHandler;
    readonly client?: ClientInterceptor<ClusterCallOptions> | undefined;
}

interface ServerLimits {
    readonly abandonHandlers?: boolean | undefined;
    readonly callsPerPeerMax: number;
    readonly classCallsMax: Readonly<Partial<Record<TrafficClass, number>>>;
    readonly classStreamsMax: Readonly<Partial<Record<TrafficClass, number>>>;
    readonly concurrentCallsMax: number;
    // @deprecated
    readonly connectionCallsMax?: number | undefined;
    readonly connectionsPerPeerMax: number;
    readonly discardOnAbort?: boolean | undefined;
    readonly helloTimeoutMs: number;
    readonly loadShedding?: boolean | undefined;
    readonly messageBytesMax: number;
    readonly retryAfterMs: number;
    readonly serverStreamsMax?: number | undefined;
    readonly slotOrder?: 'fair' | 'priority' | undefined;
}

interface ServerOptions {
    readonly access?: AccessPolicy | undefined;
    readonly bulkPort?: (() => number | undefined) | undefined;
    readonly clientFor?: ((context: CallContext) => CallContext['client']) | undefined;
    readonly clock: Clock;
    readonly compression: CompressionPolicy | ((method: string) => CompressionPolicy);
    readonly compressor?: Pick<BackgroundCompressor, 'accepts' | 'compress'> | undefined;
    readonly identity: {
        readonly id: NodeId;
        readonly role: NodeRole;
    };
    readonly interceptors?: readonly ServerInterceptor[] | undefined;
    readonly limits: ServerLimits;
    readonly logger: Logger;
    readonly random?: Random | undefined;
    readonly requestMemory?: RequestMemory | undefined;
    readonly runningOf?: ((method: string) => {
        count(by: 1 | -1): void;
    } | undefined) | undefined;
    readonly services: readonly Implementation[];
}

interface ServerOptions_2 extends Omit<ServerOptions, 'limits' | 'compression'> {
    readonly compatibility?: Compatibility | undefined;
    readonly compression?: Partial<CompressionPolicy> | undefined;
    readonly limits?: Partial<ServerLimits> | undefined;
}

function serverStream<In, Out, RawIn = unknown, RawOut = unknown>(options?: MethodOptions<In, Out, RawIn, RawOut> & {
    readonly resume?: (input: Accepted<RawIn, In>, last: Out) => Accepted<RawIn, In>;
}): MethodDefinition<'serverStream', In, Out, RawIn, RawOut>;

interface Service<M extends Methods = Methods> {
    readonly methods: M;
    readonly name: string;
}

type ServiceClient<M extends Methods, Options> = {
    readonly [Name in keyof M]: ClientMethod<M[Name], Options>;
};

interface ServiceDefaults {
}

class SessionCache {
    constructor(store: SessionStore, owner: string);
    delete(key: string): void;
    find(key: string): Uint8Array | undefined;
    save(key: string, session: Uint8Array): void;
    setOwner(owner: string): void;
}

interface SessionStore {
    delete(key: string): void;
    get(key: string): Uint8Array | undefined;
    set(key: string, session: Uint8Array): void;
}

interface Settle<T = unknown> {
    reject(error: RpcError): void;
    resolve(value: T): void;
}

const SETUP_REASONS: {
    readonly ID_INVALID: ReasonRow;
    readonly ADDRESS_INVALID: ReasonRow;
    readonly ADDRESS_IN_USE: ReasonRow;
    readonly ADDRESS_UNREACHABLE: ReasonRow;
    readonly OPTION_INVALID: ReasonRow;
    readonly FILTER_INVALID: ReasonRow;
    readonly CERT_MISSING: ReasonRow;
    readonly CERT_INVALID: ReasonRow;
    readonly FILE_UNUSABLE: ReasonRow;
    readonly SERVICE_INVALID: ReasonRow;
    readonly NATIVE_UNAVAILABLE: ReasonRow;
    readonly PACKAGE_MISSING: ReasonRow;
    readonly DATA_DIR_LOCKED: ReasonRow;
    readonly DATA_DIR_FOREIGN: ReasonRow;
    readonly FORMAT_UNSUPPORTED: ReasonRow;
    readonly DISK_FAILED: ReasonRow;
    readonly LOG_CORRUPT: ReasonRow;
    readonly SNAPSHOT_CORRUPT: ReasonRow;
    readonly STATE_MACHINE_FAILED: ReasonRow;
    readonly LOG_DIVERGED: ReasonRow;
    readonly MEMBER_DATA_LOST: ReasonRow;
    readonly PEERS_UNREACHABLE: ReasonRow;
    readonly PEERS_DISAGREE: ReasonRow;
    readonly NOT_ADMITTED: ReasonRow;
    readonly JOIN_FAILED: ReasonRow;
    readonly EVENTS_MISSED: ReasonRow;
    readonly BACKUP_CORRUPT: ReasonRow;
    readonly IMPORT_UNSUPPORTED: ReasonRow;
    readonly INTERNAL_LIMIT: ReasonRow;
};

type SetupReason = keyof typeof SETUP_REASONS;

interface SharedPut extends CommandSettle {
    readonly bytesMax: number;
    keep(request: Uint8Array): void;
    resolveFrom(replies: Uint8Array, from: number, to: number): void;
    watchDeadline(): void;
    write(to: ByteWriter): void;
}

interface ShortTimeouts {
    readonly handshakeTimeoutMs: number;
    readonly idleTimeoutMs: number;
    readonly keepAliveMs: number;
}

const SHUTDOWN_READ = 0;

const SHUTDOWN_WRITE = 1;

const silentLogger: Logger;

class SimulatedClock implements Clock {
    constructor(options?: SimulatedClockOptions);
    advance(ms: number): Promise<void>;
    defer(run: () => void): void;
    nextTimerMs(): number;
    nowMs(): number;
    runUntil(predicate: () => boolean, maxMs: number): Promise<boolean>;
    setTimer(delayMs: number, fire: () => void): Timer;
    standStill(ms: number): void;
    step(): boolean;
    get timersPending(): number;
    wallMs(): number;
}

interface SimulatedClockOptions {
    readonly isClosedWorld?: boolean;
    readonly startMs?: number;
    readonly wallStartMs?: number;
}

class SimulatedDisk {
    constructor(options: SimulatedDiskOptions);
    capacityBytes: number;
    corrupt(directory: string, name: string, offset: number, bit?: number): void;
    crash(): void;
    directory(name: string): FileSystem;
    // @deprecated (undocumented)
    hasRoomFor(bytes: number): boolean;
    isCopyOnWrite: boolean;
    isFailing: boolean;
    get isStalled(): boolean;
    set isStalled(value: boolean);
    kill(): void;
    // @deprecated
    life: number;
    overwrite(directory: string, name: string, offset: number, bytes: Uint8Array): void;
    place(directory: string, name: string, bytes: Uint8Array): void;
    // @deprecated
    schedule(life: number, run: () => void): void;
    get usedBytes(): number;
}

interface SimulatedDiskOptions {
    readonly capacityBytes?: number;
    readonly clock: Clock;
    readonly latencyMs?: () => number;
    readonly random: Random;
}

class SimulatedNetwork<T = Uint8Array> {
    constructor(options: SimulatedNetworkOptions<T>);
    readonly counters: {
        sent: number;
        delivered: number;
        lost: number;
        duplicated: number;
        reordered: number;
        overflowed: number;
        cut: number;
        nobody: number;
    };
    cut(from: string, to: string): void;
    cutBoth(a: string, b: string): void;
    detach(host: string): void;
    heal(from?: string, to?: string): void;
    healBoth(a: string, b: string): void;
    isCut(from: string, to: string): boolean;
    link: LinkOptions;
    onMessage(host: string, handler: MessageHandler<T>): void;
    partition(...groups: readonly (readonly string[])[]): void;
    send(from: string, to: string, payload: T): void;
    readonly trace: EventTrace;
}

interface SimulatedNetworkOptions<T> {
    readonly clock: Clock;
    readonly describe?: (payload: T) => string;
    readonly link?: Partial<LinkOptions>;
    readonly seed: string | number | Prng;
    readonly sizeOf?: (payload: T) => number;
}

class SimulatedProcess implements Clock {
    constructor(input: SimulatedProcessOptions);
    defer(fire: () => void): void;
    get isPaused(): boolean;
    jumpWallClock(ms: number): void;
    kill(): void;
    nowMs(): number;
    pause(): void;
    receive(fire: () => void): void;
    resume(): void;
    setClockRate(rate: number): void;
    setTimer(delayMs: number, fire: () => void): Timer;
    starve(share: number, periodMs?: number): void;
    get timersPending(): number;
    wallMs(): number;
}

interface SimulatedProcessOptions {
    readonly clock: SimulatedClock;
    readonly clockRate?: number;
}

type Size = number | `${number}${'B' | 'kB' | 'KB' | 'MB' | 'GB' | 'TB' | 'KiB' | 'MiB' | 'GiB' | 'TiB'}`;

type SlicedWork = keyof typeof SLICES_MS;

const SLICES_MS: {
    readonly peerDatagrams: 1;
    readonly datagramBacklog: 3;
    readonly handshakes: 3;
    readonly streamReads: 1;
    readonly handlers: 4;
    readonly peerConnections: 2;
    readonly transfer: 0.5;
    readonly housekeeping: 3;
    readonly raftGroups: 5;
    readonly metadataReads: 2;
    readonly etcdChunks: 0.5;
    readonly etcdRequests: 0.5;
    readonly http: 2;
    readonly background: 10;
};

interface SnapshotInspection {
    readonly file: string;
    readonly index: number;
    readonly sizeBytes: number;
    readonly state: 'good' | 'damaged' | 'unfinished';
    readonly term: number;
    readonly what?: string;
}

interface SocketAddress {
    readonly host: string;
    readonly port: number;
}

interface SocketBuffers {
    readonly receiveBytes: number;
    readonly sendBytes: number;
}

type SocketSettings = Pick<TransportOptions, 'socketBufferBytes' | 'segmentation'>;

function standardLogger(options?: StandardLoggerOptions): Logger;

interface StandardLoggerOptions {
    readonly level?: LogLevel | undefined;
    readonly who?: (() => string) | undefined;
    readonly write?: ((text: string) => void) | undefined;
}

function startWatchdog(input: WatchdogOptions): () => void;

interface StateMachine {
    apply(index: LogIndex, commands: readonly Uint8Array[], repliesWanted?: boolean): readonly Uint8Array[];
    applyInSteps?(index: LogIndex, commands: Uint8Array, repliesWanted: boolean): Uint8Array | Iterator<void, Uint8Array, void>;
    applyList?(index: LogIndex, commands: Uint8Array, repliesWanted: boolean): Uint8Array;
    mayUseReserve?(command: Uint8Array): boolean;
    restore(chunks: AsyncIterable<Uint8Array>): Promise<void>;
    snapshot(): AsyncIterable<Uint8Array>;
    whyFull?(): RpcError | undefined;
}

const statsSchema: v.ObjectSchema<{
    readonly id: v.SchemaWithPipe<readonly [v.StringSchema<undefined>, v.MaxLengthAction<string, 64, undefined>]>;
    readonly role: v.PicklistSchema<["director", "worker"], undefined>;
    readonly uptimeMs: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
    readonly isDraining: v.BooleanSchema<undefined>;
    readonly connections: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
    readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
    readonly calls: v.ObjectSchema<{
        readonly control: v.ObjectSchema<{
            readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly started: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly failed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly handlerMs: v.ObjectSchema<{
                readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            }, undefined>;
            readonly recentHandlerMs: v.ObjectSchema<{
                readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            }, undefined>;
        }, undefined>;
        readonly data: v.ObjectSchema<{
            readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly started: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly failed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly handlerMs: v.ObjectSchema<{
                readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            }, undefined>;
            readonly recentHandlerMs: v.ObjectSchema<{
                readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            }, undefined>;
        }, undefined>;
        readonly bulk: v.ObjectSchema<{
            readonly inFlight: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly started: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly failed: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            readonly handlerMs: v.ObjectSchema<{
                readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            }, undefined>;
            readonly recentHandlerMs: v.ObjectSchema<{
                readonly count: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
                readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
            }, undefined>;
        }, undefined>;
    }, undefined>;
    readonly loopDelayMs: v.OptionalSchema<v.ObjectSchema<{
        readonly p50Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly p99Ms: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
        readonly maxMs: v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.FiniteAction<number, undefined>, v.MinValueAction<number, 0, undefined>]>;
    }, undefined>, undefined>;
}, undefined>;

interface StatusesOptions extends AskOptions {
    readonly graceMs?: number | undefined;
    readonly othersMs?: number | undefined;
}

interface StoppableCall {
    readonly deadlineMs: number;
    stop(error: RpcError): void;
    readonly streamPermission?: string | undefined;
}

interface Strategy {
    pick<C extends Candidate>(candidates: readonly C[], context: PickContext): C | undefined;
}

const STRATEGY_NAMES: readonly ['leastConnections', 'roundRobin', 'random', 'p2c', 'consistentHash'];

type StrategyName = (typeof STRATEGY_NAMES)[number];

interface Stream {
    end(): void;
    flush(now?: boolean): void;
    readonly id: number;
    isTurnOver?(): boolean;
    keep?(bytes: number): boolean;
    longMessageEnded?(): void;
    readonly out: SendBuffer;
    pause(): void;
    putBack?(rest: Buffer, fin: boolean): void;
    reset(code: number): void;
    resume(): void;
    setClass(trafficClass: TrafficClass): void;
    setHandler(handler: StreamHandler): void;
    stop(code: number): void;
    readonly trafficClass: TrafficClass;
}

interface StreamEndpoint {
    readonly address: SocketAddress;
    close(reason?: string): Promise<void>;
    connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
    connections(): Iterable<Connection>;
    readonly counters: Readonly<Omit<EndpointCounters, OptionalCounter> & Partial<EndpointCounters>>;
    denyCertificates?(fingerprints: readonly string[]): void;
    readonly engine?: 'addon' | 'matrixai' | undefined;
    readonly identity?: PeerIdentity;
    listen(accept: (connection: Connection) => ConnectionHandler): void;
    readonly segmentation?: string;
    setTicketKey(key: Uint8Array): void;
}

interface StreamHandler {
    onData(data: Buffer, fin: boolean): void;
    onDrained(): void;
    onReset(code: number): void;
    onStopped(code: number): void;
}

interface StreamingActor<State> extends ActorView<State> {
    update(change: (state: State) => State | undefined | Promise<State | undefined>): Promise<State>;
}

type StreamKind = 'bidirectional' | 'unidirectional';

interface StreamsLeft {
    readonly bidirectional: number;
    readonly unidirectional: number;
}

function stringifyMessage(message: unknown): string;

interface SubjectName {
    readonly type: 'dns' | 'uri' | 'ip';
    readonly value: string;
}

interface SubmitOptions extends JobOptions {
    readonly headers?: Headers_2 | undefined;
    readonly matchBy?: 'input' | 'id' | undefined;
    readonly parent?: JobParent | undefined;
    readonly signal?: AbortSignal | undefined;
    readonly transaction?: JobTransaction | undefined;
}

interface SubsetOptions {
    readonly clock: Clock;
    readonly limitsPicks: boolean;
    readonly meshMax: number;
    readonly random: Random;
    readonly searchSize: number;
    readonly sizeMax: number;
    readonly sizeMin: number;
    readonly zone: string | undefined;
}

declare namespace system {
    export {
        LogLevel,
        letHeapGrow,
        StandardLoggerOptions,
        standardLogger,
        startWatchdog,
        systemClock,
        systemRandom,
        WatchdogOptions
    }
}
export { system }

const systemClock: Clock;

const systemRandom: Random;

type Tags = Readonly<Record<string, string>>;

type Tags_2 = Readonly<Record<string, string>>;

type Term = Brand<number, 'Term'>;

type TestedEndpoint = StreamEndpoint & Partial<Pick<Endpoint, 'datagrams'>>;

function testIdentity(role: NodeRole, id: string, notAfterMs?: number): PeerIdentity;

declare namespace testing {
    export {
        MakePair,
        ShortTimeouts,
        TransportPair,
        openRecorded,
        RecordingConnection,
        RecordingStream,
        write,
        transportContract,
        KV_MODEL,
        KvInput,
        KvOperation,
        KvOutput,
        checkLinearizable,
        LinearizabilityOptions,
        LinearizabilityResult,
        Operation,
        SequentialModel,
        checkKvHistory,
        KvHistoryResult,
        SimulatedClock,
        SimulatedClockOptions,
        SimulatedDisk,
        SimulatedDiskOptions,
        EventTrace,
        createMemoryNetwork,
        testIdentity,
        fixedLatency,
        Latency,
        LinkOptions,
        longTailLatency,
        MessageHandler,
        SimulatedNetwork,
        SimulatedNetworkOptions,
        uniformLatency,
        SimulatedProcess,
        SimulatedProcessOptions,
        ProxyDirection,
        ProxyPath,
        UdpProxy,
        UdpProxyOptions
    }
}
export { testing }

interface ThreadOptions {
    readonly graceMs?: Duration | undefined;
    readonly killPrograms?: 'all' | 'attached' | 'none' | undefined;
    readonly terminateWithAddons?: boolean | undefined;
    readonly threads?: number | undefined;
    readonly whenBroken?: 'unready' | 'fail' | undefined;
}

interface Ticket {
    readonly client: PeerIdentity;
    readonly key: string;
    readonly server: PeerIdentity;
}

interface Timer {
    cancel(): void;
}

class TlsContext extends EndpointCredentials {
    protected adopt(material: TlsMaterial): Promise<void>;
    configFor(packetBytes: number, algorithm: CongestionControl): NativeConfig;
    static load(engine: Engine, options: TransportOptions, source: TlsOptions, clock: Clock, logger: Logger, ticketKey: Uint8Array): Promise<TlsContext>;
    get privateKey(): string;
    protected sealTicketsWith(key: Uint8Array): void;
}

abstract class TlsEndpoint<Tls extends EndpointCredentials, Live extends VerifiedConnection> {
    protected constructor(given: TlsEndpointOptions, tls: Tls, certificateCheckMs: number);
    protected acceptHandler: ((connection: Connection) => ConnectionHandler) | undefined;
    // @deprecated (undocumented)
    readonly budget: LoopBudget;
    // @deprecated (undocumented)
    readonly buffers: BufferBudget;
    protected checkCertificates(): void;
    readonly clock: Clock;
    close(reason?: string): Promise<void>;
    protected closing: Promise<void> | undefined;
    readonly counters: EndpointCounters;
    denyCertificates(fingerprints: readonly string[]): void;
    get identity(): PeerIdentity;
    get issuerExpiry(): IssuerExpiry | undefined;
    listen(accept: (connection: Connection) => ConnectionHandler): void;
    protected readonly live: Set<Live>;
    readonly logger: Logger;
    protected onTlsReloaded?(): void;
    readonly random: Random;
    reloadTls(): Promise<boolean>;
    setTicketKey(key: Uint8Array): void;
    protected abstract shutDown(reason: string): Promise<void>;
    protected readonly timers: EndpointTimers;
    get trust(): PeerTrust;
}

interface TlsEndpointOptions {
    readonly buffers: BufferBudget;
    readonly clock: Clock;
    readonly listen: SocketAddress;
    readonly logger: Logger;
    readonly random: Random;
    readonly sessions?: SessionStore | undefined;
    readonly ticketKey?: Uint8Array | undefined;
    readonly tls: TlsOptions;
    readonly trafficClass?: 'data' | 'bulk' | undefined;
}

interface TlsFiles {
    readonly caFile: string;
    readonly certFile: string;
    readonly denyFile?: string;
    readonly keyFile: string;
}

interface TlsMaterial {
    readonly authorities: readonly X509Certificate[];
    readonly authoritiesDigest: string;
    readonly ca: string;
    readonly cert: string;
    readonly denied: ReadonlySet<string>;
    readonly identity: PeerIdentity;
    readonly issuerExpiry: IssuerExpiry | undefined;
    readonly key: string;
    readonly lastIssuerExpiry: IssuerExpiry | undefined;
    readonly names: CredentialTexts;
    readonly source: CredentialTexts;
    readonly trustProblem: string | undefined;
    readonly usage: UsageProblems;
}

type TlsOptions = (TlsFiles | TlsPem) & {
    readonly reloadIntervalMs?: number;
};

interface TlsPem {
    readonly ca: string;
    readonly cert: string;
    readonly deny?: readonly string[];
    readonly key: string;
}

function toNodeListener(handler: FetchHandler): (request: IncomingMessage | Http2ServerRequest, response: ServerResponse | Http2ServerResponse) => void;

interface Tracing {
    (next: ClientInvoke<ClusterCallOptions>): ClientInvoke<ClusterCallOptions>;
    (next: UntypedHandler, method: MethodRef): UntypedHandler;
    readonly client: ClientInterceptor<ClusterCallOptions>;
}

declare namespace tracing {
    export {
        Tracing,
        tracing_2 as tracing
    }
}
export { tracing }

function tracing_2(): Tracing;

type TrafficClass = 'control' | 'data' | 'bulk';

type TrafficClass_2 = NonNullable<CallOptions['priority']>;

class TrafficClassScheduler implements SendScheduler {
    constructor(options: SchedulerOptions);
    add(streamId: number, trafficClass: TrafficClass): void;
    beginTurn(): void;
    blocked(streamId: number): void;
    markReady(streamId: number, bytesWaiting: number): void;
    pick(capacityBytes: number): SendPick | null;
    remove(streamId: number): void;
    sent(streamId: number, bytes: number, bytesWaiting: number): void;
    setClass(streamId: number, trafficClass: TrafficClass): void;
    setWindow(windowBytes: number, datagramBytes?: number): void;
    turnLimited: boolean;
}

interface Transaction {
    readonly do?: readonly TxnOperation[] | undefined;
    readonly else?: readonly TxnOperation[] | undefined;
    readonly if?: readonly TxnCondition[] | undefined;
}

interface TransactionResult {
    readonly results: readonly TxnOperationResult[];
    readonly revision: number;
    readonly succeeded: boolean;
}

declare namespace transport {
    export {
        LatencyHistogram,
        LatencySummary,
        ChannelOptions,
        ClassScheduler,
        createEndpoint,
        createQuicEndpoint,
        EndpointOptions,
        QuicEndpointOptions,
        RpcChannel,
        RpcServer,
        ServerOptions_2 as ServerOptions,
        TransportOptions_2 as TransportOptions,
        ChannelCounters,
        ChannelState,
        ClassLatency,
        ClassLatencySummary,
        ServerCounters,
        ServerLimits,
        Connection,
        createFileSessionStore,
        createMemorySessionStore,
        Endpoint,
        NodeEndpoint,
        SchedulerOptions,
        SessionStore,
        TransportStatus
    }
}
export { transport }

function transportContract(name: string, makePair: MakePair, lacks?: TransportLacks): void;

interface TransportLacks {
    readonly datagrams?: boolean;
    readonly earlyData?: boolean;
}

interface TransportOptions {
    readonly certificateCheckMs: number;
    readonly collectAfterBytes: number;
    readonly congestionControl: 'auto' | 'cubic' | 'reno' | 'bbr';
    readonly connectionAgeMsMax: number;
    readonly connectionsMax: number;
    readonly connectionWindowBytes: number;
    readonly datagramBytesMax: 'auto' | number;
    readonly earlyData: boolean;
    readonly engine?: 'auto' | 'addon' | 'matrixai';
    readonly halfOpenMax: number;
    readonly handshakeTimeoutMs: number;
    readonly idleTimeoutMs: number;
    readonly keepAliveMs: number;
    readonly longPackets: 'auto' | 'off' | 'bulk' | 'directors' | 'all';
    readonly retryAboveHalfOpen: number;
    readonly segmentation: boolean;
    readonly socketBufferBytes: number;
    readonly streamsMax: number;
    readonly streamWindowBytes: number;
}

type TransportOptions_2 = Partial<TransportOptions>;

interface TransportPair {
    readonly aheadBytesMax?: number;
    readonly client: TestedEndpoint;
    readonly clientIdentity: PeerIdentity;
    close(): Promise<void>;
    readonly closedAddress: SocketAddress;
    readonly nowMs?: () => number;
    readonly pass?: () => Promise<void>;
    readonly server: TestedEndpoint;
    readonly serverIdentity: PeerIdentity;
    readonly streamsMax: number;
    readonly streamWindowBytes: number;
}

interface TransportStatus {
    readonly engine?: string | undefined;
    readonly tcpConnections: number;
    readonly tcpPeers: readonly string[];
    readonly whyNoQuic?: string | undefined;
    readonly whyNoTcp?: string | undefined;
}

interface TxnCommand {
    readonly compare: readonly Comparison[];
    readonly elseOps: readonly TxnStep[];
    readonly thenOps: readonly TxnStep[];
    readonly type: 'txn';
}

type TxnCondition = {
    readonly key: string;
    readonly exists: boolean;
} | {
    readonly key: string;
    readonly value: MetadataValue;
    readonly is?: Operator | undefined;
} | {
    readonly key: string;
    readonly version: number;
    readonly is?: Operator | undefined;
} | {
    readonly key: string;
    readonly createRevision: number;
    readonly is?: Operator | undefined;
} | {
    readonly key: string;
    readonly modRevision: number;
    readonly is?: Operator | undefined;
} | {
    readonly key: string;
    readonly lease: number;
    readonly is?: Operator | undefined;
};

type TxnOp = PutOp | DeleteOp | RangeOp;

type TxnOperation = {
    readonly put: string;
    readonly value: MetadataValue;
    readonly lease?: number | {
        readonly id: number;
    } | undefined;
    readonly returnPrevious?: boolean | undefined;
} | {
    readonly delete: KeySelector;
    readonly returnPrevious?: boolean | undefined;
} | {
    readonly get: KeySelector;
    readonly limit?: number | undefined;
    readonly keysOnly?: boolean | undefined;
    readonly countOnly?: boolean | undefined;
};

type TxnOperationResult = {
    readonly type: 'put';
    readonly previous: MetadataEntry | undefined;
} | {
    readonly type: 'delete';
    readonly deleted: number;
    readonly previous: readonly MetadataEntry[];
} | {
    readonly type: 'get';
    readonly items: readonly MetadataEntry[];
    readonly count: number;
    readonly more: boolean;
};

type TxnOpReply = PutReply | DeleteReply | RangeReply;

interface TxnReply {
    readonly replies: readonly (TxnOpReply | TxnReply)[];
    readonly succeeded: boolean;
    readonly type: 'txn';
}

type TxnStep = TxnOp | TxnCommand;

class UdpProxy {
    get address(): SocketAddress;
    close(): Promise<void>;
    readonly counters: {
        toTarget: {
            received: number;
            forwarded: number;
            lost: number;
            duplicated: number;
            reordered: number;
            cut: number;
        };
        toClient: {
            received: number;
            forwarded: number;
            lost: number;
            duplicated: number;
            reordered: number;
            cut: number;
        };
    };
    cut(direction?: ProxyDirection): void;
    heal(direction?: ProxyDirection): void;
    rebind(): void;
    setPath(path: Partial<ProxyPath>, direction?: ProxyDirection): void;
    setTarget(target: SocketAddress): void;
    static start(options: UdpProxyOptions): Promise<UdpProxy>;
}

interface UdpProxyOptions {
    readonly hasExactDelays?: boolean;
    readonly listen?: SocketAddress;
    readonly path?: Partial<ProxyPath>;
    readonly pathOf?: (client: SocketAddress, direction: ProxyDirection) => Partial<ProxyPath> | undefined;
    readonly seed?: string | number;
    readonly target: SocketAddress;
    readonly toClient?: Partial<ProxyPath>;
    readonly toTarget?: Partial<ProxyPath>;
}

function unary<In, Out, RawIn = unknown, RawOut = unknown>(options?: MethodOptions<In, Out, RawIn, RawOut>): MethodDefinition<'unary', In, Out, RawIn, RawOut>;

function unchecked<Value>(): MessageSchema<Value, Value>;

function uniformLatency(minMs: number, maxMs: number): Latency;

type UnreachableCause = 'cut' | 'standstill' | 'gone';

interface UnservedJobs {
    readonly filter: string;
    readonly method: string;
    readonly missing: 'service' | 'method' | 'tags';
    readonly unservedMs: number;
    readonly waiting: number;
}

function untilDraining<Message>(messages: AsyncIterable<Message>, input: Pick<CallContext, 'drainSignal'>): AsyncGenerator<Message, void, undefined>;

type UntypedHandler = (input: unknown, context: CallContext) => unknown;

type Usability = 0 | 1 | 2;

interface UsageProblems {
    readonly asClient: string | undefined;
    readonly asServer: string | undefined;
}

type User = string | null | undefined;

interface UserGroup {
    readonly id: number;
    readonly machine: StateMachine;
    readonly name?: string | undefined;
}

function userOf(input: Pick<CallContext, 'headers'>): string | undefined;

interface VerifiedConnection extends Connection {
    recheckPeer(denied: ReadonlySet<string>, wallMs: number): void;
}

function verifyBackup(bytes: Buffer): BackupHeader;

const VERSION: string;

interface WaitingConnection {
    readonly ackDelay: Pick<AckDelay, 'isOverdue' | 'isWaiting'>;
    requestFlush(now: true): void;
}

interface WaitingGroup {
    readonly hasBegun: boolean;
    readonly id: number;
    readonly missing: readonly string[];
    readonly name: string;
    readonly problem?: string | undefined;
}

interface WatchdogOptions {
    readonly onFailure: (error: Error) => void;
    readonly stallMs: number;
}

interface WatchEvent {
    readonly item: KeyValue | undefined;
    readonly key: string;
    readonly previous: KeyValue | undefined;
    readonly revision: number;
    readonly type: 'put' | 'delete';
}

interface WatchHost {
    readonly backend: MetadataBackend;
    readonly clock: Clock;
    readonly random: Random;
}

interface WatchKeysOptions {
    readonly fromRevision?: number | undefined;
    readonly signal?: AbortSignal | undefined;
    readonly waitForRoom?: boolean | undefined;
    readonly withPrevious?: boolean | undefined;
}

type WatchMessage =
/**
* The first message: events after `revision` follow. A message is sent at least every `heartbeatMs`, empty if
* necessary.
*/
    {
    readonly type: 'started';
    readonly revision: number;
    readonly heartbeatMs: number;
} | {
    readonly type: 'events';
    readonly events: readonly WatchEvent[];
    readonly revision: number;
    readonly isPartial: boolean;
}
/** The last message: the events that the watch needs have been compacted. */
| {
    readonly type: 'compacted';
    readonly oldestRevision: number;
};

function withErrors<D extends AnyMethod, Schemas extends ErrorSchemas>(method: D, schemas: Schemas & Record<Exclude<keyof Schemas, RpcCode>, never>): D & MethodErrors<Schemas>;

function withRequest<D extends MethodDefinition<'clientStream' | 'bidiStream'>, Raw, Parsed>(method: D, schema: StandardSchemaV1<Raw, Parsed>): D & {
    readonly streamRequest: MessageSchema<Raw, Parsed>;
};

class Worker implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    get address(): SocketAddress;
    client(): Promise<ClusterClient>;
    close(): Promise<void>;
    drain(options?: DrainOptions): Promise<boolean>;
    get httpAddress(): string | undefined;
    get id(): NodeId;
    readonly instance: string;
    isDenied(fingerprint: string): boolean;
    membership(): Promise<GossipNode | undefined>;
    metrics(): readonly Metric[];
    nodeStats(): NodeStats;
    notReady(): string | undefined;
    ready(timeoutMs: number): Promise<void>;
    get registered(): boolean;
    static start(options: WorkerOptions): Promise<Worker>;
    stats(): WorkerCounters;
    status(): WorkerCounters & {
        readonly id: string;
        readonly version: string;
    };
}

function workerCertificateId(dir: string, id: string): string;

type WorkerChange = {
    readonly type: 'added';
    readonly worker: WorkerRecord;
}
/** `previous` has another `instance` when the worker was restarted. */
| {
    readonly type: 'updated';
    readonly worker: WorkerRecord;
    readonly previous: WorkerRecord;
} | {
    readonly type: 'removed';
    readonly worker: WorkerRecord;
    readonly cause: RemovalCause;
};

interface WorkerCounters {
    readonly connections: number;
    readonly draining: boolean;
    readonly endpoint: Readonly<EndpointCounters>;
    readonly inFlight: number;
    readonly registered: boolean;
    readonly registration: Readonly<RegistrationCounters>;
    readonly server: Readonly<ServerCounters>;
}

interface WorkerGroups extends Omit<Options, 'raft' | 'metadata' | 'backup'> {
    // @deprecated (undocumented)
    raft?: Options['raft'];
}

interface WorkerHost extends ServiceDefaults {
    client(): Promise<ClusterClient>;
    readonly clock: Clock;
    readonly id: NodeId;
    readonly instance: string;
    readonly logger: Logger;
    readonly random: Random;
}

interface WorkerKey {
    readonly certificate?: NodeId | undefined;
    readonly id: NodeId;
    readonly instance: string;
}

interface WorkerMethod {
    readonly bufferBytesMax?: number;
    readonly concurrency?: number;
    readonly currentName?: string;
    readonly idempotent: boolean;
    readonly kind: 'unary' | 'serverStream' | 'clientStream' | 'bidiStream';
    readonly loadShedding?: boolean;
    readonly name: string;
    readonly queueTimeoutMs?: number;
}

interface WorkerOptions extends WorkerGroups {
    readonly advertise?: string | undefined;
    readonly advertiseBulkPort?: number | undefined;
    readonly audit?: ((entry: AuditEntry) => void) | undefined;
    readonly bulkPort?: number | undefined;
    readonly drainOnSignal?: boolean | DrainOptions | undefined;
    readonly http?: HttpOption | undefined;
    readonly id?: string | undefined;
    readonly interceptors?: readonly ServerInterceptor[] | undefined;
    readonly join: string | readonly string[];
    readonly listen?: string | undefined;
    readonly logger?: Logger | undefined;
    readonly registerTimeoutMs?: number | undefined;
    readonly services: readonly Implementation[];
    readonly sessions?: string | SessionStore | undefined;
    readonly tags?: Readonly<Record<string, string>> | undefined;
    readonly tls: TlsOptions;
}

interface WorkerRecord extends WorkerRegistration {
    readonly leaseMs: number;
    readonly revision: number;
    readonly state: WorkerState;
}

interface WorkerRegistration extends WorkerKey {
    readonly address: SocketAddress;
    readonly bulkPort: number | undefined;
    readonly methods: readonly WorkerMethod[];
    readonly tags: Readonly<Record<string, string>>;
    readonly unready?: string | undefined;
    readonly version?: string | undefined;
}

class WorkerRegistry implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: WorkerRegistryDependencies);
    close(): Promise<void>;
    get connected(): boolean;
    selectWorker(filter?: string, options?: SelectOptions): WorkerRecord;
    watch(options?: {
        readonly signal?: AbortSignal;
    }): AsyncGenerator<WorkerChange, void, undefined>;
    withWorker<T>(filter: string | undefined, use: (worker: WorkerRecord) => T | Promise<T>, options?: SelectOptions): Promise<T>;
    workerCount(filter?: string): number;
    workers(filter?: string): readonly WorkerRecord[];
}

interface WorkerRegistryDependencies {
    readonly dispose: () => Promise<void>;
    readonly router: Router<SelectableWorker>;
    readonly table: WorkerTable;
    readonly watcher: RegistryWatcher;
    readonly watches?: {
        count: number;
    } | undefined;
}

type WorkerResult<T = unknown> = {
    readonly worker: NodeId;
    readonly ok: true;
    readonly value: T;
} | {
    readonly worker: NodeId;
    readonly ok: false;
    readonly error: RpcError;
};

interface WorkerRoute<L extends RoutedWorker = RoutedWorker> {
    demotedCount: number;
    readonly filter: Filter;
    readonly filterText: string | undefined;
    isLimited: boolean;
    readonly method: string;
    noneAliveUntilMs: number;
    version: number;
    workers: readonly L[];
}

type WorkerState = 'active' | 'draining';

interface WorkerStats {
    readonly address: string;
    readonly calls: number;
    readonly connection: NodeChannelState;
    readonly earlyData: boolean;
    readonly ejected: boolean;
    readonly id: string;
    readonly latencyMs: number;
    readonly longPackets?: boolean;
    readonly outstanding: number;
    readonly resumed: boolean;
    readonly suspected: boolean;
}

class WorkerTable {
    advanceTo(revision: number): void;
    announceLapsed(lapsed: readonly LapsedWorker[]): void;
    apply(changes: readonly RegistryChange[]): void;
    busyWith(input: WorkerRecord): readonly string[] | undefined;
    get(id: NodeId): WorkerRecord | undefined;
    list(): readonly WorkerRecord[];
    livenessOf(id: NodeId): Liveness;
    onChange(listener: (change: WorkerChange) => void): () => void;
    onLapsed(listener: (worker: WorkerRecord, agoMs: number) => void): () => void;
    onLiveness(listener: (id: NodeId, liveness: Liveness) => void): () => void;
    position: {
        readonly epoch: string;
        readonly revision: number;
    } | undefined;
    removeUnconfirmed(nowMs: number): void;
    reset(snapshot: RegistrySnapshot, settledAtMs: number, nowMs: number): void;
    setBusy(busy: readonly {
        readonly id: NodeId;
        readonly methods: readonly number[];
    }[]): void;
    setDoubted(suspected: readonly NodeId[], failed: readonly NodeId[]): void;
    setLiveness(id: NodeId, liveness: Liveness): void;
    get size(): number;
    version: number;
}

function write(stream: Stream | undefined, data: string | Uint8Array, now?: boolean): void;

interface WriteOptions extends MetadataCallOptions {
    readonly exactlyOnce?: boolean | undefined;
    readonly priority?: WritePriority | undefined;
}

type WritePriority = Exclude<CommandPriority, 'urgent'>;

interface WriterContext {
    readonly clock: Clock;
    readonly counters: EndpointCounters;
    readonly garbage: YoungCollector | undefined;
    readonly scheduler: SendSchedulerFactory;
}

class YoungCollector {
    constructor(afterBytes: number, heap?: Heap);
    collectIfDue(): void;
    count(bytes: number): void;
}

interface CallContext {
    readonly client: ContextClient;
}
