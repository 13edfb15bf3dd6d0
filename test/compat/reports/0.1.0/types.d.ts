import type { Config } from '@matrixai/quic/native/index.js';
import type { Connection as Connection_2 } from '@matrixai/quic/native/index.js';
import { KeyObject } from 'node:crypto';
import type { Quiche as Quiche_2 } from '@matrixai/quic/native/index.js';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import * as v from 'valibot';
import { X509Certificate } from 'node:crypto';

function addToDenyList(dir: string, fingerprint: string, note?: string): boolean;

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

interface AnswerListener<Out> {
    answered(value: Out): void;
    failed(error: unknown): void;
}

const ANSWERS: {
    readonly put: 'put';
    readonly delete: 'delete';
    readonly range: 'range';
    readonly txn: 'txn';
    readonly grantLease: 'lease';
    readonly keepAlive: 'lease';
    readonly timeToLive: 'lease';
    readonly revokeLease: 'revoked';
    readonly expireLeases: 'expired';
    readonly compact: 'compacted';
};

type AnyMethod = MethodDefinition<MethodKind, any, any>;

type AskedConsistency = Consistency | 'default';

type AskOptions = Pick<CallOptions, 'timeoutMs' | 'signal'>;

interface BackoffOptions {
    readonly baseMs: number;
    readonly factor?: number;
    readonly maxMs: number;
}

interface BackupHeader {
    readonly clusterId: string;
    readonly revision: number;
}

function bidiStream<In, Out>(options?: MethodOptions<In, Out>): MethodDefinition<'bidiStream', In, Out>;

type Brand<T, Name extends string> = T & {
    readonly __brand: Name;
};

class ByteWriter {
    constructor(initialBytes?: number);
    append(value: Uint8Array): void;
    byte(value: number): void;
    clear(): void;
    cut(end: number): void;
    data(value: Uint8Array): void;
    get length(): number;
    restart(): void;
    setUint32(at: number, value: number): void;
    take(): Buffer;
    text(value: string): void;
    uint(value: number): void;
    uint32(value: number): void;
    view(): Buffer;
}

interface CallContext {
    readonly deadline: number | undefined;
    readonly earlyData: boolean;
    readonly headers: Headers_2;
    readonly method: string;
    readonly peer: PeerIdentity;
    remainingMs(): number | undefined;
    readonly remote: SocketAddress;
    setHeader(name: string, value: string): void;
    readonly signal: AbortSignal;
    readonly values: Map<unknown, unknown>;
}

interface CallCounters {
    hedges: number;
    rescues: number;
    retries: number;
    retriesDenied: number;
}

interface CallEnvironment {
    readonly attemptsMax: number;
    readonly backoff: BackoffOptions;
    readonly budget: RetryBudget;
    readonly classTimeoutsMs: Readonly<Record<TrafficClass, number>>;
    readonly clock: Clock;
    closed: boolean;
    readonly counters: CallCounters;
    draining: boolean;
    readonly links: LinkSet;
    readonly random: Random;
    readonly router: Router<WorkerLink>;
    readonly waiting: WaitingRoom;
}

interface Caller<Options extends CallOptions = CallOptions> {
    bidiStream(method: MethodRef, inputs: AsyncIterable<unknown> | Iterable<unknown>, options?: Options): AsyncIterable<unknown>;
    clientStream(method: MethodRef, inputs: AsyncIterable<unknown> | Iterable<unknown>, options?: Options): Promise<unknown>;
    serverStream(method: MethodRef, input: unknown, options?: Options): AsyncIterable<unknown>;
    unary(method: MethodRef, input: unknown, options?: Options): Promise<unknown>;
}

interface CallOptions {
    readonly compress?: boolean | undefined;
    readonly context?: CallContext | undefined;
    readonly headers?: Headers_2 | undefined;
    readonly idempotent?: boolean | undefined;
    readonly onHeaders?: ((headers: Headers_2) => void) | undefined;
    readonly priority?: TrafficClass | undefined;
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
    readonly waitForReady?: boolean | undefined;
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
    readonly subject: string;
}

interface CertificateTemplate {
    readonly authority: boolean;
    readonly key: KeyObject;
    readonly names: readonly SubjectName[];
    readonly notAfterMs: number;
    readonly notBeforeMs: number;
    readonly subject: string;
}

class ChangeLog {
    at(place: number): number;
    copy(): ChangeLog;
    length: number;
    push(version: number): void;
    shift(): number;
}

const changeReplySchema: v.ObjectSchema<{
    readonly groups: v.ArraySchema<v.ObjectSchema<{
        readonly group: v.NumberSchema<undefined>;
        readonly leader: v.OptionalSchema<v.StringSchema<undefined>, undefined>;
        readonly index: v.OptionalSchema<v.NumberSchema<undefined>, undefined>;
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

interface ChannelOptions {
    readonly bulkEndpoint?: Endpoint | undefined;
    readonly classTimeoutsMs?: Partial<Record<TrafficClass, number>> | undefined;
    readonly clock: Clock;
    readonly compression?: Partial<CompressionPolicy> | undefined;
    readonly connectionAgeMsMax?: number | undefined;
    readonly connectionStreamsMax?: number | undefined;
    readonly endpoint: Endpoint;
    readonly identity: {
        readonly id: NodeId;
        readonly role: NodeRole;
    };
    readonly interceptors?: readonly ClientInterceptor[] | undefined;
    readonly lanes?: number | undefined;
    readonly logger: Logger;
    readonly messageBytesMax?: number | undefined;
    readonly random: Random;
    readonly reconnect?: BackoffOptions | undefined;
    readonly retry?: Partial<RetryOptions> | undefined;
    readonly target: ConnectTarget;
    readonly timeoutMs?: number | undefined;
}

type ChannelState = 'idle' | 'connecting' | 'ready' | 'unavailable' | 'closed';

interface ChannelTarget {
    readonly address: SocketAddress;
    readonly id: NodeId | undefined;
    readonly role: NodeRole;
}

function checkKvHistory(history: readonly KvOperation[], options?: LinearizabilityOptions): KvHistoryResult;

function checkLinearizable<State, Input, Output>(operations: readonly Operation<Input, Output>[], model: SequentialModel<State, Input, Output>, options?: LinearizabilityOptions): LinearizabilityResult<Input, Output>;

type Checksum = (bytes: Uint8Array) => number;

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

class ClassScheduler implements SendScheduler {
    constructor(options?: Partial<SchedulerOptions>);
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

interface ClientHello {
    readonly identity: PeerIdentity;
    readonly offersEarlyData: boolean;
    readonly ticket: Ticket | undefined;
}

type ClientInterceptor<Options extends CallOptions = CallOptions> = (next: ClientInvoke<Options>) => ClientInvoke<Options>;

type ClientInvoke<Options extends CallOptions = CallOptions> = (request: ClientRequest<Options>) => Promise<unknown> | AsyncIterable<unknown>;

type ClientMethod<D, Options> = D extends MethodDefinition<'unary', infer In, infer Out> ? (input: In, options?: Options) => Promise<Out> : D extends MethodDefinition<'serverStream', infer In, infer Out> ? (input: In, options?: Options) => AsyncIterable<Out> : D extends MethodDefinition<'clientStream', infer In, infer Out> ? (inputs: AsyncIterable<In> | Iterable<In>, options?: Options) => Promise<Out> : D extends MethodDefinition<'bidiStream', infer In, infer Out> ? (inputs: AsyncIterable<In> | Iterable<In>, options?: Options) => AsyncIterable<Out> : never;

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

function clientStream<In, Out>(options?: MethodOptions<In, Out>): MethodDefinition<'clientStream', In, Out>;

interface Clock {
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
    constructor(director: Pick<Caller, 'unary' | 'serverStream'>);
    addDirector(id: string, address?: string, options?: AdminOptions): Promise<MembershipChange>;
    backup(options?: Pick<CallOptions, 'signal' | 'timeoutMs'>): AsyncIterable<Uint8Array>;
    demoteDirector(id: string, options?: AdminOptions): Promise<MembershipChange>;
    promoteDirector(id: string, options?: AdminOptions): Promise<MembershipChange>;
    removeDirector(id: string, options?: AdminOptions): Promise<MembershipChange>;
    rotateGossipKeys(options?: Pick<AdminOptions, 'signal' | 'timeoutMs'>): Promise<{
        readonly version: number;
    }>;
    transferLeadership(id: string, options?: AdminOptions): Promise<MembershipChange>;
}

class ClusterCaller implements Caller<ClusterCallOptions>, AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: ClusterCallerDependencies);
    readonly admin: ClusterAdmin;
    bidiStream(method: MethodRef, inputs: Inputs, options?: ClusterCallOptions): AsyncIterable<unknown>;
    callAllWorkers(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<WorkerResult[]>;
    callWorker(method: string, input: unknown, filter?: string, options?: ClusterCallOptions): Promise<unknown>;
    clientStream(method: MethodRef, inputs: Inputs, options?: ClusterCallOptions): Promise<unknown>;
    close(): Promise<void>;
    drain(options: {
        readonly timeoutMs: number;
    }): Promise<boolean>;
    members(options?: ClusterCallOptions): Promise<readonly ClusterMember_2[]>;
    get metadata(): Metadata;
    readonly registry: WorkerRegistry;
    serverStream(method: MethodRef, input: unknown, options?: ClusterCallOptions): AsyncIterable<unknown>;
    service<M extends Methods>(service: Service<M>): ServiceClient<M, ClusterCallOptions>;
    stats(): ClientStats;
    status(options?: ClusterCallOptions): Promise<ClusterStatus>;
    unary(method: MethodRef, input: unknown, options?: ClusterCallOptions): Promise<unknown>;
    workers(filter?: string): readonly WorkerRecord[];
}

interface ClusterCallerDependencies {
    readonly dispose: () => Promise<void>;
    readonly env: CallEnvironment;
    readonly interceptors: readonly ClientInterceptor<ClusterCallOptions>[];
    readonly openMetadata: () => Metadata;
    readonly registry: WorkerRegistry;
    readonly watcher: RegistryWatcher;
}

interface ClusterCallOptions extends CallOptions {
    readonly filter?: string | undefined;
    readonly hashKey?: string | undefined;
    readonly hedgeAfterMs?: number | undefined;
}

class ClusterClient extends ClusterCaller {
    static connect(options: ClusterClientOptions): Promise<ClusterClient>;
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
    readonly phi: number;
    readonly role: NodeRole | undefined;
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
}

interface ClusterMemberEvent {
    readonly atMs: number;
    readonly member: ClusterMember;
    readonly type: MemberEventType;
}

type ClusterRecord = v.InferOutput<typeof clusterSchema>;

interface ClusterRuntimeDependencies {
    readonly address: SocketAddress;
    readonly checksum: Checksum;
    readonly cluster: ClusterRecord;
    readonly compression: CompressionSettings;
    readonly ending: AbortSignal;
    readonly gossip: GossipSettings;
    readonly heartbeatMs: number;
    readonly isNew: boolean;
    readonly leaseMs: number;
    readonly machine: KvMachine;
    readonly memory: NodeMemory;
    readonly node: NodeId;
    readonly onFailed: (error: FlotillaError) => void;
    readonly onRemoved: (group: GroupId) => void;
    readonly open: (target: ChannelTarget) => RpcChannel;
    readonly raft: RaftSettings;
    readonly runtime: NodeRuntime;
    readonly storage: DirectorStorage;
    readonly ticketRotationMs: number;
    readonly userGroups: readonly UserGroup[];
    readonly version: string;
    readonly watchers: {
        count: number;
    };
}

const clusterSchema: v.ObjectSchema<{
    readonly id: v.StringSchema<undefined>;
    readonly founders: v.RecordSchema<v.StringSchema<undefined>, v.StringSchema<undefined>, undefined>;
    readonly members: v.RecordSchema<v.StringSchema<undefined>, v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.SafeIntegerAction<number, undefined>, v.MinValueAction<number, 1, undefined>]>, undefined>;
}, undefined>;

interface ClusterStatus {
    readonly address: string;
    readonly clusterId?: string | undefined;
    readonly counters: Readonly<Record<string, number>>;
    readonly groups: readonly GroupStatus[];
    readonly id: string;
    readonly inFlight: number;
    readonly leaseMs: number;
    readonly registry: {
        readonly epoch: string;
        readonly revision: number;
        readonly watchers: number;
    };
    readonly uptimeMs: number;
    readonly version: string;
    readonly waitingGroups?: readonly WaitingGroup[] | undefined;
    readonly workers: {
        readonly active: number;
        readonly draining: number;
    };
}

interface CommandSettle {
    reject(error: RpcError): void;
    resolve(reply: Uint8Array): void;
}

type Comparison = {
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
};

interface Compression {
    readonly aboveBytes: number;
    readonly algorithm: CompressionAlgorithm;
}

type CompressionAlgorithm = 'deflate-raw' | 'gzip';

interface CompressionPolicy extends Compression {
    readonly streamsAboveBytes: number;
}

interface CompressionSettings {
    readonly algorithm: 'gzip' | 'deflate-raw';
    readonly registry: number;
    readonly requests: number;
    readonly responses: number;
    readonly snapshots: number;
    readonly streams: number;
}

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

function connectDirectors(options: DirectoryOptions): Promise<DirectorClient>;

interface Connection {
    close(code: number, reason: string): void;
    readonly earlyData: boolean;
    readonly initiator: boolean;
    readonly local: SocketAddress;
    openStream(trafficClass: TrafficClass, handler: StreamHandler, options?: {
        readonly unidirectional?: boolean;
    }): Stream | undefined;
    readonly peer: PeerIdentity | undefined;
    readonly remote: SocketAddress;
    readonly resumed: boolean;
    rttMs(): number;
    readonly state: ConnectionState;
    readonly unsentBytes: number;
}

interface ConnectionHandler {
    onClosed(connection: Connection, reason: CloseReason): void;
    onOpen(connection: Connection): void;
    onStream(connection: Connection, stream: Stream): StreamHandler;
}

interface ConnectionHost<C> {
    accept(connection: Connection): ConnectionHandler | undefined;
    readonly address: SocketAddress;
    readonly burstBytes: number;
    readonly certificates: PeerCertificates;
    readonly clock: Clock;
    readonly counters: EndpointCounters;
    readonly denied: ReadonlySet<string>;
    ended(connection: C): void;
    forget(connection: C): void;
    readonly logger: Logger;
    readonly nativeAddress: SocketAddress;
    readonly options: ResolvedTransportOptions;
    readonly receiveBuffer: Buffer;
    schedule(connection: C): void;
    readonly scheduler: SendSchedulerFactory;
    readonly sessions: SessionBook;
    readonly socket: DatagramSocket;
    waitForSocket(connection: C): void;
}

interface ConnectionHost_2 {
    readonly address: SocketAddress;
    readonly clock: Clock;
    readonly counters: EndpointCounters;
    defer(run: () => void): void;
    ended(connection: MemoryConnection): void;
    readonly options: ResolvedNetworkOptions;
    send(from: SocketAddress, to: SocketAddress, deliver: () => void): void;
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

function createFileSessionStore(file: string, options: FileSessionStoreOptions): FileSessionStore;

function createMemoryNetwork(options?: Partial<MemoryNetworkOptions>): MemoryNetwork;

function createMemorySessionStore(): SessionStore;

function createQuicEndpoint(options: QuicEndpointOptions): Promise<QuicEndpoint>;

interface DataDirUser {
    readonly host: string;
    readonly pid: number;
}

interface DatagramChannel {
    send(bytes: Uint8Array, to: SocketAddress): void;
}

type DatagramListener = (datagram: Buffer, host: string, port: number) => void;

interface DatagramOptions {
    readonly bytesMax: number;
}

type DatagramReceiver = (bytes: Uint8Array, from: SocketAddress) => void;

class DatagramSocket {
    readonly address: SocketAddress;
    static bind(listen: SocketAddress, bufferBytes: number): Promise<DatagramSocket>;
    readonly buffers: SocketBuffers;
    close(): Promise<void>;
    readonly family: 4 | 6;
    isBlocked(): boolean;
    literal(host: string): string | undefined;
    onDatagram(listener: DatagramListener, onError: (error: Error) => void): void;
    get queuedBytes(): number;
    resolve(host: string): Promise<string>;
    send(size: number, host: string, port: number): boolean;
    sendBuffer: Buffer<ArrayBuffer>;
    sendBytes(bytes: Uint8Array, host: string, port: number, failed: (error: Error | null) => void): void;
    unref(): void;
}

function defineService<const M extends Methods>(name: string, methods: M): Service<M>;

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

class Director extends DirectorNode {
    static start(options: DirectorOptions): Promise<Director>;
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

class DirectorClient implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: DirectorClientDependencies);
    admin(address: string): ClusterAdmin;
    close(): Promise<void>;
    members(options: AskOptions): Promise<readonly ClusterMember_2[]>;
    get metadata(): Metadata;
    nodes(options: AskOptions): Promise<NodeAnswer[]>;
    status(address: string, options: AskOptions): Promise<ClusterStatus>;
    statuses(input: StatusesOptions): Promise<DirectorAnswer[]>;
}

interface DirectorClientDependencies {
    readonly clock: Clock;
    readonly directors: readonly SocketAddress[];
    readonly dispose: () => Promise<void>;
    readonly open: OpenChannel;
    readonly openMetadata: () => Metadata;
}

interface DirectorDependencies extends Omit<ClusterRuntimeDependencies, 'cluster' | 'isNew' | 'memory' | 'watchers' | 'ending' | 'onFailed' | 'onRemoved'> {
    readonly interceptors: readonly ServerInterceptor[];
    readonly join: readonly SocketAddress[];
    readonly limits: Partial<ServerLimits>;
    readonly operators: readonly string[] | undefined;
    readonly peers: ReadonlyMap<NodeId, SocketAddress> | undefined;
    readonly replyCompression: Partial<CompressionPolicy>;
    readonly services: readonly Implementation[];
}

class DirectorList {
    constructor(seeds: readonly SocketAddress[], first?: number);
    learn(named: readonly string[]): void;
    list(): readonly SocketAddress[];
    next(): SocketAddress;
    get size(): number;
    toString(): string;
}

class DirectorNode implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: DirectorDependencies);
    get address(): SocketAddress;
    begin(): Promise<void>;
    close(): Promise<void>;
    get clusterId(): string;
    drain(options: {
        readonly timeoutMs: number;
    }): Promise<boolean>;
    readonly failed: Promise<FlotillaError>;
    group(id: number): ReplicatedGroup;
    groupStarted(id: number, options?: {
        readonly timeoutMs?: number;
    }): Promise<ReplicatedGroup>;
    get id(): NodeId;
    get keyring(): GossipNode['keyring'] | undefined;
    membership(): Promise<GossipNode | undefined>;
    get metadata(): Metadata;
    metadataHash(): {
        readonly appliedIndex: number;
        readonly hash: string;
    };
    nodeStats(): NodeStats;
    status(): ClusterStatus;
    workers(): readonly WorkerRecord[];
}

interface DirectorOptions extends Options {
    readonly advertise?: string | undefined;
    readonly bulkPort?: number | undefined;
    readonly dataDir?: string | undefined;
    readonly groups?: readonly UserGroup[] | undefined;
    readonly heartbeatMs?: number | undefined;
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

interface DirectorStorage {
    close(): Promise<void>;
    group(id: GroupId): Promise<GroupStores>;
    initialState(): Promise<InitialState | undefined>;
    readonly isDurable: boolean;
    readonly record: DurableRecord;
}

interface DirectoryOptions extends Options {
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

interface DurableRecord {
    read(): Promise<unknown>;
    write(value: object): Promise<void>;
}

type Duration = number | `${number}${'ms' | 's' | 'm' | 'h'}`;

function eligible(candidate: Candidate, context: PickContext): boolean;

interface EncodedPut {
    readonly bytes: Buffer;
    readonly keyEnd: number;
    readonly keyHash: number;
    readonly keyStart: number;
    readonly valueEnd: number;
    readonly valueStart: number;
}

interface Endpoint {
    readonly address: SocketAddress;
    close(reason?: string): Promise<void>;
    connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
    connections(): Iterable<Connection>;
    readonly counters: Readonly<EndpointCounters>;
    datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel;
    listen(accept: (connection: Connection) => ConnectionHandler): void;
    setTicketKey(key: Uint8Array): void;
}

interface EndpointCounters {
    bytesReceived: number;
    bytesSent: number;
    connectionsAccepted: number;
    connectionsClosed: number;
    connectionsOpened: number;
    connectionsRefused: number;
    datagramsReceived: number;
    datagramsSent: number;
    droppedAddressMismatch: number;
    droppedMalformed: number;
    droppedOverLimit: number;
    droppedSmallInitial: number;
    droppedUnknownConnection: number;
    foreignDropped: number;
    foreignReceived: number;
    foreignSent: number;
    handshakesEarlyData: number;
    handshakesFailed: number;
    handshakesFull: number;
    handshakesResumed: number;
    retriesSent: number;
    versionNegotiationsSent: number;
}

interface EndpointHost {
    readonly clock: Clock;
    datagram(from: SocketAddress, to: SocketAddress, bytes: Uint8Array): void;
    readonly defer: (run: () => void) => void;
    hello(client: MemoryConnection, hello: ClientHello): void;
    readonly options: ResolvedNetworkOptions;
    remove(endpoint: MemoryEndpoint): void;
    send(from: SocketAddress, to: SocketAddress, deliver: () => void): void;
}

interface EndpointParts {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly options: ResolvedTransportOptions;
    readonly quiche: Quiche;
    readonly random: Random;
    readonly scheduler: SendSchedulerFactory;
    readonly sessions: SessionBook;
    readonly socket: DatagramSocket;
    readonly tls: TlsKeeper;
}

function ensureNodeCertificate(options: NodeCertificateOptions): Promise<NodeCertificateFiles>;

interface EntryRange {
    readonly firstIndex: number;
    readonly firstTerm: number;
    readonly lastIndex: number;
    readonly lastTerm: number;
}

type EntryType = 'noop' | 'commands' | 'config';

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
    list(): Promise<readonly string[]>;
    open(name: string): Promise<DiskFile>;
    readonly path: string;
    read(name: string): Promise<Buffer>;
    remove(name: string): Promise<void>;
    rename(from: string, to: string): Promise<void>;
    syncDirectory(): Promise<void>;
}

type Filter = (tags: Tags_2) => boolean;

function fixedLatency(ms: number): Latency;

class FlotillaError extends Error {
    constructor(code: Reason, message: string, options?: {
        cause?: unknown;
    });
    readonly code: Reason;
    readonly name: string;
}

function formatAddress(address: SocketAddress): string;

function formatInitializedFile(result: InitializedFile): string;

type Frame =
/** STREAM. `opens`: the first frame of its stream. The receiver owns `data`. */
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
/** ACK: these bytes of stream data occupy the congestion window no more. */
| {
    readonly type: 'acknowledged';
    readonly bytes: number;
}
/** MAX_STREAM_DATA: the handler has taken these bytes. */
| {
    readonly type: 'consumed';
    readonly id: number;
    readonly bytes: number;
}
/** MAX_STREAMS: one of your streams has ended. */
| {
    readonly type: 'streamEnded';
    readonly unidirectional: boolean;
}
/** CONNECTION_CLOSE. */
| {
    readonly type: 'close';
    readonly code: number;
    readonly message: string;
}
/** The server's first flight. `resumed`: the ticket was taken. */
| {
    readonly type: 'serverHello';
    readonly resumed: boolean;
    readonly ticket: Uint8Array;
}
/** The client's last flight. */
| {
    readonly type: 'finished';
}
/** The server does not want the connection. */
| {
    readonly type: 'refused';
    readonly message: string;
    readonly reason: Reason;
};

interface GossipLane extends Pick<Caller, 'unary'> {
    close(): unknown;
}

class GossipNode {
    constructor(given: GossipNodeOptions);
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
    member(id: NodeId): ClusterMember | undefined;
    members(): ClusterMember[];
    on<T extends MembershipEventType>(type: T, listener: (event: EventOf<T>) => void): () => void;
    onEvent(listener: (event: MembershipEvent) => void): () => void;
    readonly options: GossipOptions;
    readonly service: Implementation;
    setTags(tags: Tags): void;
}

interface GossipNodeOptions {
    readonly address: SocketAddress;
    readonly clock: Clock;
    readonly clockToleranceMs?: number | undefined;
    readonly clusterId: string;
    readonly endpoint: Pick<Endpoint, 'datagrams'>;
    readonly id: NodeId;
    readonly keyring: Keyring;
    readonly known?: readonly Alive[] | undefined;
    readonly logger: Logger;
    readonly open: OpenGossipLane;
    readonly options?: Partial<GossipOptions> | undefined;
    readonly profile?: GossipProfile | undefined;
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

type GossipProfile = 'local' | 'lan' | 'wan';

const gossipSchema: v.StrictObjectSchema<{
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
}, undefined>;

type GossipSettings = Pick<Parsed, Own> & {
    -readonly [K in Exclude<keyof Parsed, Own>]?: Exclude<Parsed[K], undefined>;
};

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

interface GroupLogStore extends LogStore {
    freeSpace?(): Promise<void>;
    readonly isFull?: boolean;
    write?(batch: LogBatch, done: (error: FlotillaError | undefined) => void): void;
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

interface GroupStores {
    readonly snapshots: SnapshotStore;
    readonly store: GroupLogStore;
}

type Handler<D> = D extends MethodDefinition<'unary', infer In, infer Out> ? (input: In, context: CallContext) => Out | Promise<Out> | PendingAnswer<Out> : D extends MethodDefinition<'serverStream', infer In, infer Out> ? (input: In, context: CallContext) => AsyncIterable<Out> | Iterable<Out> : D extends MethodDefinition<'clientStream', infer In, infer Out> ? (inputs: AsyncIterable<In>, context: CallContext) => Out | Promise<Out> : D extends MethodDefinition<'bidiStream', infer In, infer Out> ? (inputs: AsyncIterable<In>, context: CallContext) => AsyncIterable<Out> : never;

type Handlers<M extends Methods> = {
    readonly [Name in keyof M]: Handler<M[Name]>;
};

interface Handshake {
    cancel(): void;
    readonly earlyData: boolean;
    holds(frames: readonly Frame[]): boolean;
    take(frame: Frame): void;
}

interface HardState {
    readonly commit: LogIndex;
    readonly term: Term;
    readonly vote: MemberId | undefined;
}

type Headers_2 = Readonly<Record<string, string>>;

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

function implement<M extends Methods>(service: Service<M>, handlers: Handlers<M>): Implementation;

interface Implementation {
    readonly handlers: Readonly<Record<string, UntypedHandler>>;
    readonly service: Service;
}

declare namespace index {
    export {
        bidiStream,
        CallContext,
        ClientMethod,
        clientStream,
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
        Cluster,
        LocalClusterOptions,
        BackupHeader,
        Director,
        DirectorOptions,
        Peers,
        restoreBackup,
        UserGroup,
        verifyBackup,
        Worker,
        WorkerCounters,
        WorkerOptions,
        AdminOptions,
        ClusterAdmin,
        ClusterClient,
        ClusterClientOptions,
        ClientStats,
        ClusterMember_2 as ClusterMember,
        ClusterStatus,
        connectDirectors,
        DirectorAnswer,
        DirectorClient,
        GroupMember,
        GroupStatus,
        MembershipChange,
        NodeAnswer,
        NodeStats,
        WaitingGroup,
        WorkerResult,
        WorkerStats,
        connectWorkerRegistry,
        DirectoryOptions,
        SelectOptions,
        WorkerChange,
        WorkerRegistry,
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
        FlotillaError,
        Reason,
        REASONS,
        RPC_CODES,
        RpcCode,
        RpcError,
        RpcErrorOptions,
        RpcReason,
        SetupReason,
        Candidate,
        eligible,
        Filter,
        PickContext,
        parseFilter,
        STRATEGY_NAMES,
        Strategy,
        StrategyName,
        Tags_2 as Tags,
        Usability,
        ConfigFile,
        Duration,
        loadConfigFile,
        mergeOptions,
        OPTION_DOCS,
        OptionDoc,
        Options,
        parseConfig,
        PRESET_NAMES,
        PRESET_TEXTS,
        PRESETS,
        PresetName,
        Size,
        addToDenyList,
        CertificateInfo,
        DevelopmentCa,
        ensureNodeCertificate,
        formatInitializedFile,
        InitCertificatesOptions,
        InitializedFile,
        initCertificates,
        NodeCertificateFiles,
        NodeCertificateOptions,
        readCertificate,
        readDenyList,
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
        SnapshotInspection,
        ClassLatency,
        ClassLatencySummary,
        LatencyHistogram,
        LatencySummary,
        ChannelCounters,
        ChannelOptions,
        ChannelState,
        RpcChannel,
        RpcServer,
        ServerCounters,
        ServerLimits,
        ServerOptions,
        createFileSessionStore,
        createMemorySessionStore,
        createQuicEndpoint,
        QuicEndpointOptions,
        TransportOptions,
        ClassScheduler,
        SchedulerOptions,
        letHeapGrow,
        startWatchdog,
        systemClock,
        systemRandom,
        WatchdogOptions,
        CommandSettle,
        GroupId,
        LeadershipView,
        LogIndex,
        ProposeOptions,
        ReplicatedGroup,
        StateMachine,
        Clock,
        Connection,
        Endpoint,
        Logger,
        Random,
        SessionStore,
        silentLogger,
        Timer,
        TrafficClass,
        WorkerRegistration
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

interface InitialState {
    readonly checksum: string;
    chunks(): AsyncIterable<Uint8Array>;
}

type InputOf<D> = D extends MethodDefinition<MethodKind, infer In, infer _Out> ? In : never;

type Inputs = AsyncIterable<unknown> | Iterable<unknown>;

function inspectLog(dir: string): Promise<LogInspection>;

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
    readonly role: NodeRole;
}

interface JoinOptions {
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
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
/** `keys`: how many were deleted. */
| {
    readonly type: 'revoked';
    readonly keys: number;
} | {
    readonly type: 'expired';
    readonly leases: readonly number[];
    readonly more: boolean;
}
/** `more`: the memory of the forgotten states comes back with later commands; the same command again speeds it up. */
| {
    readonly type: 'compacted';
    readonly more: boolean;
} | {
    readonly type: 'error';
    readonly reason: RpcReason;
    readonly message: string;
};

type KvCommand = TxnOp | TxnCommand
/** Makes a lease, with an id that was never used before. A client's session is a lease too. */
| {
    readonly type: 'grantLease';
    readonly ttlMs: number;
    readonly nowMs: number;
}
/** Gives a lease its whole time again. */
| {
    readonly type: 'keepAlive';
    readonly lease: number;
    readonly nowMs: number;
}
/** Ends a lease, its keys and its session. */
| {
    readonly type: 'revokeLease';
    readonly lease: number;
} | {
    readonly type: 'timeToLive';
    readonly lease: number;
    readonly withKeys: boolean;
}
/** Ends the leases that are over at `nowMs`, those longest over first; many need several commands (`more`). */
| {
    readonly type: 'expireLeases';
    readonly nowMs: number;
}
/** Forgets the states before a revision. */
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
/** Sets the key to `value` if it is `expected`. */
| {
    readonly type: 'cas';
    readonly expected: string | undefined;
    readonly value: string;
};

class KvMachine implements StateMachine {
    constructor(checksum: Checksum);
    apply(_index: LogIndex, commands: readonly Uint8Array[], repliesWanted?: boolean): readonly Uint8Array[];
    applyList(_index: LogIndex, commands: Uint8Array, repliesWanted: boolean): Uint8Array;
    get bytes(): number;
    get clockMs(): number;
    get compactRevision(): number;
    get historyBytes(): number;
    get isForgetting(): boolean;
    get keyCount(): number;
    get leaseCount(): number;
    get nextLeaseOverMs(): number;
    range(op: RangeOp, origin?: KvRequest['origin']): RangeReply;
    rangeEncoded(request: Uint8Array): Uint8Array;
    restore(chunks: AsyncIterable<Uint8Array>): Promise<void>;
    get revision(): number;
    snapshot(): AsyncIterable<Uint8Array>;
    stateHash(): string;
    watch(options: WatchOptions, wake: () => void, origin?: KvRequest['origin']): KvWatch;
    get watchCount(): number;
}

interface KvOperation extends Operation<KvInput, KvOutput> {
    readonly key: string;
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

interface KvRequest {
    readonly command: KvCommand;
    readonly origin: 'user' | 'cluster';
    readonly session: SessionStamp | undefined;
}

class KvWatch {
    constructor(hub: WatchHub, options: WatchOptions, wake: () => void);
    cancel(): void;
    concerns(key: string): boolean;
    readonly lastUnit: number;
    notify(revision?: number): void;
    poll(eventsMax: number, bytesMax?: number): WatchAnswer;
    readonly range: KeyRange;
}

type Latency = (random: Random) => number;

class LatencyHistogram {
    get count(): number;
    merge(other: LatencyHistogram): void;
    percentile(p: number): number;
    record(ms: number, times?: number): void;
    snapshot(): LatencySummary;
    subtract(earlier: LatencyHistogram): void;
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

class LinkSet {
    constructor(deps: LinkSetDependencies);
    close(): Promise<void>;
    failed(link: WorkerLink): void;
    latency(): ClassLatency;
    links(): readonly WorkerLink[];
    outstanding(): number;
    start(): void;
}

interface LinkSetDependencies {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly onLinks: () => void;
    readonly onUsable: () => void;
    readonly open: (record: WorkerRecord) => NodeChannel;
    readonly outliers: OutlierDetector;
    readonly slowStartMs: number;
    readonly table: WorkerTable;
    readonly warmMax: number;
}

type Liveness = 'alive' | 'suspected' | 'failed';

function loadConfigFile(path: string): ConfigFile;

interface LocalClusterOptions extends Options {
    readonly directors?: number | undefined;
    readonly groups?: ((index: number) => readonly UserGroup[]) | undefined;
    readonly logger?: Logger | undefined;
    readonly services: readonly Implementation[];
    readonly tags?: ((index: number) => Readonly<Record<string, string>>) | undefined;
    readonly workers?: number | undefined;
}

interface LockOptions {
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
    readonly ttlMs?: number | undefined;
    readonly value?: MetadataValue | undefined;
}

interface LogBatch {
    readonly entries: readonly LogEntry[];
    readonly hardState: HardState | undefined;
    readonly snapshot: SnapshotMeta | undefined;
}

interface LogEntry {
    readonly data: Uint8Array;
    readonly index: LogIndex;
    readonly term: Term;
    readonly type: EntryType;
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
    readonly user: DataDirUser | undefined;
}

interface LogProblem {
    readonly advice: string;
    readonly endOffset?: number;
    readonly file: string;
    readonly kind: 'torn' | 'bypassed' | 'damaged';
    readonly offset: number;
    readonly what: string;
}

interface LogStore {
    append(batch: LogBatch): Promise<void>;
    close(): Promise<void>;
    compact(index: LogIndex): Promise<void>;
    open(): Promise<StoredLog>;
}

function longTailLatency(medianMs: number, sigma: number): Latency;

interface LoopDelay {
    readonly maxMs: number;
    readonly p50Ms: number;
    readonly p99Ms: number;
}

interface LoopMeter {
    delayMs(nowMs: number): LoopDelay | undefined;
}

type MakePair = () => Promise<TransportPair>;

type MemberEventType = 'joined' | 'left' | 'suspected' | 'failed' | 'recovered' | 'tagsUpdated';

type MemberId = Brand<number, 'MemberId'>;

type MembershipChange = MembershipReply['groups'];

type MembershipEvent = ClusterMemberEvent | PartitionEvent | ConflictEvent;

type MembershipEventType = MembershipEvent['type'];

type MembershipReply = v.InferOutput<typeof changeReplySchema>;

type MemberState = 'alive' | 'suspect' | 'dead' | 'left';

class MemoryConnection implements Connection, StreamHost, SenderHost {
    constructor(host: ConnectionHost_2, remote: SocketAddress, initiator: boolean, handler: ConnectionHandler);
    close(code: number, reason: string): void;
    defer(run: () => void): void;
    get earlyData(): boolean;
    fail(by: 'timeout' | 'transport', message: string, reason?: Reason): void;
    handler: ConnectionHandler;
    handshake: Handshake;
    readonly host: ConnectionHost_2;
    readonly initiator: boolean;
    get local(): SocketAddress;
    open(peer: PeerIdentity): void;
    openStream(trafficClass: TrafficClass, handler: StreamHandler, options?: {
        readonly unidirectional?: boolean;
    }): MemoryStream | undefined;
    get options(): ResolvedNetworkOptions;
    other: MemoryConnection | undefined;
    peer: PeerIdentity | undefined;
    peerFellSilent(forGood: boolean): void;
    peerIsBack(): void;
    receive(frames: readonly Frame[]): void;
    refuse(message: string): void;
    readonly remote: SocketAddress;
    resumed: boolean;
    retire(stream: MemoryStream): void;
    rttMs(): number;
    readonly sender: StreamSender;
    state: ConnectionState;
    readonly streams: Map<number, MemoryStream>;
    get streamWindowBytes(): number;
    transmit(frames: readonly Frame[]): void;
    get unsentBytes(): number;
    get usable(): boolean;
    vanish(): void;
}

class MemoryEndpoint implements Endpoint, ConnectionHost_2 {
    constructor(network: EndpointHost, address: SocketAddress, options: MemoryEndpointOptions, ticketKey: Uint8Array);
    readonly address: SocketAddress;
    get clock(): Clock;
    close(reason?: string): Promise<void>;
    connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
    connections(): Iterable<Connection>;
    connectionsTo(remote: SocketAddress): Iterable<MemoryConnection>;
    readonly counters: EndpointCounters;
    datagrams(receive: DatagramReceiver, input: DatagramOptions): DatagramChannel;
    defer(run: () => void): void;
    ended(connection: MemoryConnection): void;
    readonly identity: PeerIdentity;
    listen(accept: (connection: Connection) => ConnectionHandler): void;
    get options(): ResolvedNetworkOptions;
    receiveForeign(bytes: Uint8Array, from: SocketAddress): void;
    receiveHello(client: MemoryConnection, hello: ClientHello): void;
    send(from: SocketAddress, to: SocketAddress, deliver: () => void): void;
    setTicketKey(key: Uint8Array): void;
    vanish(): void;
}

interface MemoryEndpointOptions {
    readonly address?: SocketAddress;
    readonly identity: PeerIdentity;
    readonly sessions?: SessionStore;
    readonly ticketKey?: Uint8Array;
}

class MemoryNetwork implements EndpointHost {
    constructor(options: MemoryNetworkOptions);
    readonly clock: Clock;
    createEndpoint(options: MemoryEndpointOptions): MemoryEndpoint;
    cut(a: SocketAddress, b: SocketAddress): void;
    datagram(from: SocketAddress, to: SocketAddress, bytes: Uint8Array): void;
    readonly defer: (run: () => void) => void;
    heal(a: SocketAddress, b: SocketAddress): void;
    hello(client: MemoryConnection, hello: ClientHello): void;
    readonly options: ResolvedNetworkOptions;
    remove(endpoint: MemoryEndpoint): void;
    send(from: SocketAddress, to: SocketAddress, deliver: () => void): void;
}

interface MemoryNetworkOptions {
    readonly clock: Clock;
    readonly datagramLossRate?: number;
    readonly earlyData?: boolean;
    readonly handshakeTimeoutMs?: number;
    readonly idleTimeoutMs?: number;
    readonly latencyMs?: number;
    readonly random: Random;
    readonly scheduler: SendSchedulerFactory;
    readonly streamsMax?: number;
    readonly streamWindowBytes?: number;
    readonly windowBytes?: number;
}

class MemoryStream implements Stream {
    constructor(connection: StreamHost, id: number, trafficClass: TrafficClass, handler: StreamHandler);
    announce(): boolean;
    announced: boolean;
    countedBytes: number;
    creditBytes: number;
    drained(): void;
    end(): void;
    ending: boolean;
    flush(now?: boolean): void;
    readonly id: number;
    get isLocal(): boolean;
    localDone: boolean;
    readonly out: SendBuffer;
    pause(): void;
    receiveData(data: Buffer, fin: boolean): void;
    receiveReset(code: number): void;
    receiveStop(code: number): void;
    remoteDone: boolean;
    reset(code: number): void;
    resume(): void;
    setClass(trafficClass: TrafficClass): void;
    setHandler(handler: StreamHandler): void;
    stop(code: number): void;
    trafficClass: TrafficClass;
    get unidirectional(): boolean;
}

function mergeOptions(preset: string | undefined, file: Options | undefined, flags?: Options): Options;

type MessageHandler<T> = (payload: T, from: string) => void;

type Messages = AsyncIterable<unknown> | Iterable<unknown>;

class Metadata implements MetadataApi, AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: MetadataDependencies);
    close(): Promise<void>;
    compact(revision: number, options?: MetadataCallOptions): Promise<void>;
    count(keys: KeySelector, options?: ReadOptions): Promise<number>;
    delete(keys: KeySelector, options?: DeleteOptions): Promise<DeleteResult>;
    election(name: string): MetadataElection;
    entries(keys: KeySelector, options?: RangeKeysOptions): AsyncGenerator<MetadataEntry, void, undefined>;
    get(key: string, options?: ReadOptions): Promise<MetadataEntry | undefined>;
    lease(ttlMs: number, options?: MetadataCallOptions): Promise<MetadataLease>;
    lock(name: string, options?: LockOptions): Promise<MetadataLock>;
    pages(keys: KeySelector, options?: RangeKeysOptions): AsyncGenerator<RangeResult, void, undefined>;
    put(key: string, value: MetadataValue, options?: PutOptions): Promise<PutResult>;
    range(keys: KeySelector, options?: RangeKeysOptions): Promise<RangeResult>;
    tryLock(name: string, options?: Omit<LockOptions, 'timeoutMs'>): Promise<MetadataLock | undefined>;
    txn(transaction: Transaction, options?: WriteOptions): Promise<TransactionResult>;
    watch(keys: KeySelector, options?: WatchKeysOptions): MetadataWatch;
}

interface MetadataApi {
    entries(keys: KeySelector, options?: RangeKeysOptions): AsyncIterable<MetadataEntry>;
    lease(ttlMs: number, options?: MetadataCallOptions): Promise<MetadataLease>;
    put(key: string, value: MetadataValue, options?: PutOptions): Promise<PutResult>;
    range(keys: KeySelector, options?: RangeKeysOptions): Promise<RangeResult>;
    txn(transaction: Transaction, options?: WriteOptions): Promise<TransactionResult>;
    watch(keys: KeySelector, options?: WatchKeysOptions): MetadataWatch;
}

interface MetadataCallOptions {
    readonly signal?: AbortSignal | undefined;
    readonly timeoutMs?: number | undefined;
}

interface MetadataDependencies {
    readonly clock: Clock;
    readonly logger: Logger;
    readonly port: MetadataPort;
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

interface MetadataPort {
    close(): Promise<void>;
    execute(request: Uint8Array, timeoutMs: number, settle: CommandSettle): void;
    executeShared?(put: SharedPut, timeoutMs: number): void;
    range(request: Uint8Array, consistency: AskedConsistency, timeoutMs: number, settle: CommandSettle): void;
    watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage>;
}

type MetadataValue = Uint8Array | string | {
    readonly json: unknown;
};

class MetadataWatch implements AsyncIterable<MetadataEvent>, AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    [Symbol.asyncIterator](): AsyncGenerator<MetadataEvent, void, undefined>;
    constructor(host: WatchHost, range: KeyRange, options: WatchKeysOptions);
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

interface MethodDefinition<Kind extends MethodKind = MethodKind, In = unknown, Out = unknown> extends MethodOptions<In, Out> {
    readonly kind: Kind;
    readonly types?: {
        readonly input: In;
        readonly output: Out;
    };
}

type MethodKind = 'unary' | 'serverStream' | 'clientStream' | 'bidiStream';

interface MethodOptions<In, Out> {
    readonly compressible?: boolean;
    readonly idempotent?: boolean;
    readonly input?: StandardSchemaV1<unknown, In>;
    readonly output?: StandardSchemaV1<unknown, Out>;
}

interface MethodRef {
    readonly definition: AnyMethod;
    readonly name: string;
}

type Methods = Readonly<Record<string, AnyMethod>>;

class MethodTable {
    constructor(services: readonly Implementation[], interceptors: readonly ServerInterceptor[]);
    find(name: string | undefined, number: number): ServedMethod | undefined;
    readonly names: readonly string[];
}

type NativeConfig = Config;

type NativeConnection = Connection_2;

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
    readonly role: NodeRole;
}

interface NodeChannel extends Caller {
    begin(method: MethodRef, input: unknown, options: CallOptions | undefined, settle: Settle_2): void;
    close(): Promise<void>;
    connect(): void;
    drain(options?: {
        readonly timeoutMs?: number | undefined;
    }): Promise<boolean>;
    readonly earlyData: boolean;
    readonly latency: ClassLatency;
    readonly latencyEwmaMs: number;
    onState(listener: (state: NodeChannelState) => void): () => void;
    readonly peerDraining: boolean;
    readonly peerLoad: number;
    ready(timeoutMs: number): Promise<void>;
    readonly resumed: boolean;
    readonly state: NodeChannelState;
}

type NodeChannelState = 'idle' | 'connecting' | 'ready' | 'unavailable' | 'closed';

type NodeId = Brand<string, 'NodeId'>;

function nodeId(value: string): NodeId;

class NodeMemory {
    static open(file: DurableRecord, node: NodeId, newDataId: () => string): Promise<NodeMemory>;
    get record(): NodeRecord;
    write(change: Partial<Pick<NodeRecord, 'cluster' | 'addresses'>>): Promise<void>;
}

type NodeRecord = v.InferOutput<typeof recordSchema>;

type NodeRole = 'director' | 'worker' | 'client';

interface NodeRuntime {
    readonly bulkEndpoint: Endpoint | undefined;
    readonly clock: Clock;
    readonly endpoint: Endpoint;
    readonly flushSessions?: () => void;
    readonly identity: PeerIdentity;
    readonly logger: Logger;
    readonly loop?: LoopMeter;
    readonly random: Random;
}

type NodeStats = v.InferOutput<typeof statsSchema>;

interface NodeTls {
    readonly ca: string;
    readonly cert: string;
    readonly key: string;
}

type OpenChannel = (target: ChannelTarget) => NodeChannel;

type OpenGossipLane = (target: ConnectTarget) => GossipLane;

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

type Operator = '=' | '!=' | '<' | '>';

const OPTION_DOCS: readonly OptionDoc[];

interface OptionDoc {
    readonly allowed: string;
    readonly default: string;
    readonly fileKey: string;
    readonly key: string;
    readonly kind: FieldMetadata['kind'];
    readonly larger?: string;
    readonly presets: Readonly<Partial<Record<PresetName, string>>>;
    readonly smaller?: string;
    readonly what: string;
}

type Options = v.InferInput<typeof optionsSchema>;

const optionsSchema: v.StrictObjectSchema<{
    readonly transport: v.OptionalSchema<v.StrictObjectSchema<{
        congestionControl: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"bbr" | "cubic" | "reno", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"bbr" | "cubic" | "reno", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "cubic">;
        idleTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 30000>;
        keepAliveMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        handshakeTimeoutMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 5000>;
        datagramBytesMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"auto" | Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<"auto" | Size, number | "auto">, v.MetadataAction<number | "auto", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "size";
            allowed: string;
        }>]>, "auto">;
        connectionWindowBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        streamWindowBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, undefined>;
        streamsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 1024>;
        socketBufferBytes: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Size, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Size, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, number>;
        halfOpenMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 256>;
        retryAboveHalfOpen: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 32>;
        connectionsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 4096>;
        earlyData: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<boolean, v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<boolean, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "flag";
            allowed: string;
        }>]>, true>;
        connectionAgeMsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 3600000>;
        certificateCheckMs: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<Duration, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<Duration, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 5000>;
    }, undefined>, {}>;
    readonly network: v.OptionalSchema<v.StrictObjectSchema<{
        readonly isolation: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<"sockets" | "streams", v.ErrorMessage<v.CustomIssue> | undefined>, v.MetadataAction<"sockets" | "streams", {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "choice";
            allowed: string;
        }>]>, "sockets">;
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
        readonly concurrentCallsMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 8192>;
        readonly connectionsPerPeerMax: v.OptionalSchema<v.SchemaWithPipe<readonly [v.CustomSchema<number, v.ErrorMessage<v.CustomIssue> | undefined>, v.TransformAction<number, number>, v.MetadataAction<number, {
            what: string;
            larger?: string;
            smaller?: string;
            defaultText?: string;
            kind: "duration" | "integer" | "ratio" | "size";
            allowed: string;
        }>]>, 1024>;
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
        }>]>, number>;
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
        }, undefined>, {}>;
        readonly batch: v.OptionalSchema<v.StrictObjectSchema<{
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
            }>]>, 1>;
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
}, undefined>;

class OutlierDetector {
    constructor(options?: OutlierOptions);
    get ejectedCount(): number;
    failed(worker: OutlierRecord, workerCount: number, nowMs: number): boolean;
    forget(worker: OutlierRecord): void;
    review(worker: OutlierRecord, nowMs: number): boolean;
}

interface OutlierOptions {
    readonly consecutiveFailures?: number;
    readonly ejectedShareMax?: number;
    readonly ejectionBaseMs?: number;
    readonly ejectionMaxMs?: number;
}

interface OutlierRecord {
    ejectedUntilMs: number;
    ejections: number;
    failures: number;
    healthySinceMs: number;
}

type OutputOf<D> = D extends MethodDefinition<MethodKind, infer _In, infer Out> ? Out : never;

type Own = 'profile' | 'clockToleranceMs' | 'partitionPolicy';

function parseAddress(text: string): SocketAddress;

function parseConfig(text: string, path: string): ConfigFile;

type Parsed = v.InferOutput<typeof gossipSchema>;

function parseFilter(text: string): Filter;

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

class PeerCertificates {
    check(leaf: Uint8Array | undefined, expected: PeerExpectation, denied: ReadonlySet<string>, wallMs: number): PeerCheck;
}

type PeerCheck = {
    readonly accepted: true;
    readonly identity: PeerIdentity;
} | {
    readonly accepted: false;
    readonly why: string;
};

interface PeerExpectation {
    readonly id?: NodeId | undefined;
    readonly role?: NodeRole | undefined;
}

interface PeerIdentity {
    readonly fingerprint: string;
    readonly id: NodeId;
    readonly notAfterMs: number;
    readonly role: NodeRole;
}

type Peers = string | readonly string[] | Readonly<Record<string, string>>;

class PendingAnswer<Out> implements PromiseLike<Out> {
    listen(listener: AnswerListener<Out>): void;
    reject(error: unknown): void;
    resolve(value: Out): void;
    then<A = Out, B = never>(onAnswer?: ((value: Out) => A | PromiseLike<A>) | null, onError?: ((error: unknown) => B | PromiseLike<B>) | null): Promise<A | B>;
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

class Prng {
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

interface ProposeOptions {
    readonly priority?: 'urgent' | 'normal' | undefined;
    readonly timeoutMs?: number | undefined;
}

type ProxyDirection = 'toTarget' | 'toClient';

interface ProxyPath {
    readonly delayMs: number;
    readonly duplicateRate: number;
    readonly jitterMs: number;
    readonly lossRate: number;
    readonly reorderMs: number;
    readonly reorderRate: number;
}

interface PutOp {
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

interface QueuePlace {
    readonly key: string;
    readonly lease: MetadataLease;
    readonly revision: number;
}

class QuicConnection implements Connection, ReadingConnection, WritingConnection, SendingConnection {
    constructor(host: ConnectionHost<QuicConnection>, remote: SocketAddress, target: ConnectTarget | undefined);
    abandon(): void;
    addressValidated(): void;
    adopt(native: NativeConnection, stream: QuicStream): void;
    close(code: number, reason: string): void;
    confirmed: boolean;
    get earlyData(): boolean;
    fail(message: string): void;
    handler: ConnectionHandler;
    readonly host: ConnectionHost<QuicConnection>;
    housekeep(nowMs: number): void;
    readonly initiator: boolean;
    get isListed(): boolean;
    get local(): SocketAddress;
    native: NativeConnection | undefined;
    openStream(trafficClass: TrafficClass, handler: StreamHandler, options?: {
        readonly unidirectional?: boolean;
    }): QuicStream | undefined;
    pausedCount: number;
    peer: PeerIdentity | undefined;
    readonly reader: StreamReader;
    receive(datagram: Buffer): void;
    recheckPeer(denied: ReadonlySet<string>, wallMs: number): void;
    refuse(reason: CloseReason): void;
    remote: SocketAddress;
    requestFlush(now: boolean): void;
    requestRead(): void;
    resumed: boolean;
    retire(stream: QuicStream): void;
    readonly routes: string[];
    rttMs(): number;
    runTurn(): void;
    scheduled: boolean;
    sendFailed(native: NativeConnection, error: unknown): void;
    shutdown(streamId: number, direction: 0 | 1, code: number): void;
    start(native: NativeConnection, remote: SocketAddress, nativeRemote: SocketAddress): void;
    state: ConnectionState;
    readonly streams: Map<number, QuicStream>;
    get unsentBytes(): number;
    get usable(): boolean;
    wasOpen: boolean;
    readonly writer: StreamWriter;
}

class QuicEndpoint implements Endpoint, ConnectionHost<QuicConnection> {
    constructor(parts: EndpointParts);
    accept(connection: Connection): ConnectionHandler | undefined;
    readonly address: SocketAddress;
    readonly burstBytes: number;
    readonly certificates: PeerCertificates;
    readonly clock: Clock;
    close(reason?: string): Promise<void>;
    connect(target: ConnectTarget, handler: ConnectionHandler): Connection;
    connections(): IterableIterator<Connection>;
    readonly counters: EndpointCounters;
    datagrams(receive: DatagramReceiver, options: DatagramOptions): DatagramChannel;
    get denied(): ReadonlySet<string>;
    ended(connection: QuicConnection): void;
    forget(connection: QuicConnection): void;
    get identity(): PeerIdentity;
    listen(accept: (connection: Connection) => ConnectionHandler): void;
    readonly logger: Logger;
    readonly nativeAddress: SocketAddress;
    readonly options: ResolvedTransportOptions;
    readonly receiveBuffer: Buffer<ArrayBuffer>;
    reloadTls(): Promise<boolean>;
    schedule(connection: QuicConnection): void;
    readonly scheduler: SendSchedulerFactory;
    readonly sessions: SessionBook;
    setTicketKey(key: Uint8Array): void;
    readonly socket: DatagramSocket;
    get socketBuffers(): SocketBuffers;
    waitForSocket(connection: QuicConnection): void;
}

interface QuicEndpointOptions {
    readonly clock: Clock;
    readonly listen: SocketAddress;
    readonly logger: Logger;
    readonly random: Random;
    readonly scheduler: SendSchedulerFactory;
    readonly sessions?: SessionStore | undefined;
    readonly ticketKey?: Uint8Array | undefined;
    readonly tls: TlsOptions;
    readonly transport?: TransportOptions | undefined;
}

type Quiche = Quiche_2;

class QuicStream implements Stream {
    constructor(connection: StreamOwner, id: number, trafficClass: TrafficClass, handler: StreamHandler);
    connectionEnded(): void;
    counted: number;
    drainOwed: boolean;
    end(): void;
    ending: boolean;
    flush(now?: boolean): void;
    handler: StreamHandler;
    readonly id: number;
    localDone: boolean;
    readonly out: SendBuffer;
    pause(): void;
    paused: boolean;
    remoteDone: boolean;
    reset(code: number): void;
    resume(): void;
    setClass(trafficClass: TrafficClass): void;
    setHandler(handler: StreamHandler): void;
    stop(code: number): void;
    trafficClass: TrafficClass;
}

const raftSchema: v.StrictObjectSchema<{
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
    }>]>, number>;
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
    }, undefined>, {}>;
    readonly batch: v.OptionalSchema<v.StrictObjectSchema<{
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
        }>]>, 1>;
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
}, undefined>;

type RaftSettings = v.InferOutput<typeof raftSchema>;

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
    readonly keysOnly: boolean;
    readonly limit: number;
    readonly range: KeyRange;
    readonly revision: number;
    readonly type: 'range';
}

interface RangeReply {
    readonly count: number;
    readonly items: readonly KeyValue[];
    readonly more: boolean;
    readonly type: 'range';
}

interface RangeResult {
    readonly items: readonly MetadataEntry[];
    readonly more: boolean;
    readonly revision: number;
}

function readCertificate(file: string): CertificateInfo;

function readDenyList(dir: string): string[];

interface ReadingConnection extends Connection, StreamOwner {
    adopt(native: NativeConnection, stream: QuicStream): void;
    readonly handler: ConnectionHandler;
    readonly host: {
        readonly receiveBuffer: Buffer;
        readonly clock: Clock;
    };
    readonly native: NativeConnection | undefined;
    readonly streams: ReadonlyMap<number, QuicStream>;
    readonly usable: boolean;
    readonly writer: StreamOwner['writer'] & {
        checkStopped(native: NativeConnection, stream: QuicStream): void;
    };
}

interface ReadOptions extends MetadataCallOptions {
    readonly consistency?: Consistency | undefined;
    readonly revision?: number | undefined;
}

type Reason = RpcReason | SetupReason;

interface ReasonRow {
    readonly code: RpcCode;
    readonly maybeExecuted: boolean;
    readonly meaning: string;
    readonly remedy: string;
    readonly retryable: boolean;
}

const REASONS: Readonly<Record<Reason, ReasonRow>>;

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

const recordSchema: v.ObjectSchema<{
    readonly version: v.LiteralSchema<1, undefined>;
    readonly node: v.StringSchema<undefined>;
    readonly dataId: v.StringSchema<undefined>;
    readonly cluster: v.OptionalSchema<v.ObjectSchema<{
        readonly id: v.StringSchema<undefined>;
        readonly founders: v.RecordSchema<v.StringSchema<undefined>, v.StringSchema<undefined>, undefined>;
        readonly members: v.RecordSchema<v.StringSchema<undefined>, v.SchemaWithPipe<readonly [v.NumberSchema<undefined>, v.SafeIntegerAction<number, undefined>, v.MinValueAction<number, 1, undefined>]>, undefined>;
    }, undefined>, undefined>;
    readonly addresses: v.RecordSchema<v.StringSchema<undefined>, v.StringSchema<undefined>, undefined>;
}, undefined>;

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
    readonly directors: DirectorList;
    firstSnapshot(timeoutMs: number): Promise<void>;
    get isConnected(): boolean;
    get lastError(): RpcError | undefined;
    start(): void;
}

interface RegistryWatcherDependencies {
    readonly clock: Clock;
    readonly directors: readonly SocketAddress[];
    readonly logger: Logger;
    readonly open: OpenChannel;
    readonly random: Random;
    readonly table: WorkerTable;
}

type RemovalCause = 'deregistered' | 'expired' | 'replaced';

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

interface RescuableCall {
    placeAtLink: number;
    rescue(): void;
}

type ResolvedNetworkOptions = Required<MemoryNetworkOptions>;

type ResolvedTransportOptions = Required<TransportOptions>;

function restoreBackup(backup: Buffer, dataDir: string): Promise<BackupHeader>;

class RetryBudget {
    constructor(options?: RetryBudgetOptions);
    deposit(): void;
    get tokens(): number;
    withdraw(): boolean;
}

interface RetryBudgetOptions {
    readonly tokensMax?: number;
    readonly tokensPerSuccess?: number;
}

interface RetryOptions {
    readonly attemptsMax: number;
    readonly backoff: BackoffOptions;
    readonly budget?: RetryBudget | undefined;
}

interface Route<L extends Routed = Routed> {
    readonly filter: Filter;
    readonly filterText: string | undefined;
    links: readonly L[];
    readonly method: string;
    version: number;
}

interface Routed extends Candidate {
    readonly record: WorkerRecord;
}

class Router<L extends Routed = Routed> {
    constructor(strategy: Strategy, random: Random, source: () => readonly L[]);
    advertised(name: string): MethodRef | undefined;
    invalidate(): void;
    pick(route: Route<L>, options: ClusterCallOptions | undefined, excluded?: readonly L[]): L | undefined;
    route(method: string, filterText: string | undefined): Route<L>;
}

const RPC_CODES: readonly ['CANCELLED', 'UNKNOWN', 'INVALID_ARGUMENT', 'DEADLINE_EXCEEDED', 'NOT_FOUND', 'ALREADY_EXISTS', 'PERMISSION_DENIED', 'RESOURCE_EXHAUSTED', 'FAILED_PRECONDITION', 'ABORTED', 'OUT_OF_RANGE', 'UNIMPLEMENTED', 'INTERNAL', 'UNAVAILABLE', 'DATA_LOSS', 'UNAUTHENTICATED'];

const RPC_REASONS: {
    readonly NOT_LEADER: ReasonRow;
    readonly NO_LEADER: ReasonRow;
    readonly PROPOSAL_LOST: ReasonRow;
    readonly PROPOSAL_UNKNOWN: ReasonRow;
    readonly PROPOSALS_FULL: ReasonRow;
    readonly MEMBERSHIP_BUSY: ReasonRow;
    readonly MEMBERSHIP_INVALID: ReasonRow;
    readonly MEMBER_NOT_CAUGHT_UP: ReasonRow;
    readonly MEMBER_UNKNOWN: ReasonRow;
    readonly MEMBER_CLAIMED: ReasonRow;
    readonly CLUSTER_MISMATCH: ReasonRow;
    readonly GROUP_UNKNOWN: ReasonRow;
    readonly GROUP_WAITING: ReasonRow;
    readonly LEASE_UNKNOWN: ReasonRow;
    readonly KV_INVALID: ReasonRow;
    readonly KV_TOO_LARGE: ReasonRow;
    readonly KV_RESERVED: ReasonRow;
    readonly KV_FULL: ReasonRow;
    readonly KV_COMPACTED: ReasonRow;
    readonly KV_REVISION_FUTURE: ReasonRow;
    readonly KV_LEASE_UNKNOWN: ReasonRow;
    readonly KV_SESSION_EXPIRED: ReasonRow;
    readonly KV_REPLY_FORGOTTEN: ReasonRow;
    readonly LOCK_LOST: ReasonRow;
    readonly DISK_FULL: ReasonRow;
    readonly APPLICATION: ReasonRow;
    readonly HANDLER_FAILED: ReasonRow;
    readonly CANCELLED_BY_CALLER: ReasonRow;
    readonly DEADLINE: ReasonRow;
    readonly METHOD_UNKNOWN: ReasonRow;
    readonly MESSAGE_TOO_LARGE: ReasonRow;
    readonly MESSAGE_UNDECODABLE: ReasonRow;
    readonly INPUT_INVALID: ReasonRow;
    readonly OUTPUT_INVALID: ReasonRow;
    readonly KIND_MISMATCH: ReasonRow;
    readonly OVERLOADED: ReasonRow;
    readonly CALLS_EXHAUSTED: ReasonRow;
    readonly DRAINING: ReasonRow;
    readonly CONNECT_FAILED: ReasonRow;
    readonly CONNECTION_LOST: ReasonRow;
    readonly NOT_CONNECTED: ReasonRow;
    readonly NO_WORKER: ReasonRow;
    readonly EARLY_DATA_REFUSED: ReasonRow;
    readonly STREAM_LIMIT: ReasonRow;
    readonly PEER_VIOLATION: ReasonRow;
    readonly UNAUTHENTICATED: ReasonRow;
    readonly FORBIDDEN: ReasonRow;
    readonly CLOSED: ReasonRow;
};

class RpcChannel implements Caller {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(options: ChannelOptions);
    begin(method: MethodRef, input: unknown, options: CallOptions | undefined, settle: Settle): void;
    bidiStream(method: MethodRef, inputs: Messages, options?: CallOptions): AsyncIterable<unknown>;
    clientStream(method: MethodRef, inputs: Messages, options?: CallOptions): Promise<unknown>;
    close(): Promise<void>;
    connect(): void;
    get counters(): Readonly<ChannelCounters>;
    drain(input?: {
        readonly timeoutMs?: number | undefined;
    }): Promise<boolean>;
    get earlyData(): boolean;
    get hello(): HelloAck | undefined;
    get inFlight(): number;
    readonly latency: ClassLatency;
    latencyEwmaMs: number;
    onState(listener: (state: ChannelState) => void): () => void;
    get peerDraining(): boolean;
    peerLoad: number;
    ready(timeoutMs: number): Promise<void>;
    get resumed(): boolean;
    rttMs(): number;
    serverStream(method: MethodRef, input: unknown, options?: CallOptions): AsyncIterable<unknown>;
    get state(): ChannelState;
    readonly target: string;
    unary(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown>;
}

type RpcCode = (typeof RPC_CODES)[number];

class RpcError extends Error {
    constructor(code: RpcCode, message: string, options?: RpcErrorOptions);
    asMaybeExecuted(): RpcError;
    readonly code: RpcCode;
    readonly details: unknown;
    static from(error: unknown): RpcError;
    readonly maybeExecuted: boolean;
    readonly name = "RpcError";
    static of(reason: RpcReason, message: string, options?: Omit<RpcErrorOptions, 'reason'>): RpcError;
    readonly reason: RpcReason;
    readonly retryable: boolean;
    readonly retryAfterMs: number | undefined;
}

interface RpcErrorOptions {
    readonly cause?: unknown;
    readonly details?: unknown;
    readonly maybeExecuted?: boolean;
    readonly reason?: RpcReason;
    readonly retryable?: boolean;
    readonly retryAfterMs?: number;
}

type RpcReason = keyof typeof RPC_REASONS;

class RpcServer implements ServerHost {
    constructor(options: ServerOptions);
    accept(connection: Connection): ConnectionHandler;
    readonly announcedMethods: readonly string[];
    readonly bulkPort: () => number | undefined;
    readonly clock: Clock;
    close(): void;
    readonly compression: CompressionPolicy | undefined;
    get connectionCount(): number;
    connectionsOf(fingerprint: string): number;
    countCall(by: 1 | -1, trafficClass: TrafficClass): void;
    readonly counters: ServerCounters;
    countFailure(trafficClass: TrafficClass): void;
    drain(options: {
        readonly timeoutMs: number;
    }): Promise<boolean>;
    draining: boolean;
    readonly handlerLatency: ClassLatency;
    readonly identity: ServerOptions['identity'];
    get inFlight(): number;
    inFlightOf(trafficClass: TrafficClass): number;
    readonly limits: ServerLimits;
    linger(lingerMs: number, endMs: number): Promise<void>;
    get load(): number;
    readonly logger: Logger;
    readonly methods: MethodTable;
    readonly nowMs: () => number;
    sampleTimes(): number;
    startDraining(): void;
}

type RunCommand = <Command extends KvCommand>(command: Command, timeoutMs: number) => Promise<ReplyTo<Command>>;

interface SchedulerOptions {
    readonly bulkQuantumBytes: number;
    readonly controlReserveBytes: number;
    readonly streamQuantumBytes: number;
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

interface Selectable extends Routed {
    began(): void;
    ended(): void;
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

interface SenderHost {
    close(code: number, reason: string): void;
    defer(run: () => void): void;
    readonly options: ResolvedNetworkOptions;
    retire(stream: MemoryStream): void;
    readonly streams: ReadonlyMap<number, MemoryStream>;
    transmit(frames: readonly Frame[]): void;
    readonly usable: boolean;
}

interface SendingConnection {
    readonly host: {
        readonly socket: DatagramSocket;
        readonly counters: EndpointCounters;
        readonly burstBytes: number;
    };
    readonly remote: SocketAddress;
    sendFailed(native: NativeConnection, error: unknown): void;
    readonly state: ConnectionState;
    readonly usable: boolean;
    readonly writer: {
        fill(native: NativeConnection, hasBacklog: boolean): boolean;
    };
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

interface SequentialModel<State, Input, Output> {
    readonly initial: State;
    keyOf(state: State): string;
    step(state: State, input: Input, output: Output | undefined): {
        readonly state: State;
    } | undefined;
}

interface ServedMethod {
    readonly definition: AnyMethod;
    readonly handler: UntypedHandler;
    readonly name: string;
}

interface ServerCounters {
    bulkCallsFailed: number;
    bulkCallsStarted: number;
    callsCancelled: number;
    callsFailed: number;
    callsStarted: number;
    callsSucceeded: number;
    controlCallsFailed: number;
    controlCallsStarted: number;
    dataCallsFailed: number;
    dataCallsStarted: number;
    refusedConnections: number;
    refusedDraining: number;
    refusedEarlyData: number;
    refusedOverload: number;
    refusedUndecodable: number;
    refusedUnknownMethod: number;
    violations: number;
}

interface ServerHost {
    readonly announcedMethods: readonly string[];
    readonly bulkPort: () => number | undefined;
    readonly clock: Clock;
    readonly compression: CompressionPolicy | undefined;
    connectionsOf(fingerprint: string): number;
    countCall(by: 1 | -1, trafficClass: TrafficClass): void;
    readonly counters: ServerCounters;
    countFailure(trafficClass: TrafficClass): void;
    readonly draining: boolean;
    readonly handlerLatency: ClassLatency;
    readonly identity: ServerOptions['identity'];
    readonly inFlight: number;
    inFlightOf(trafficClass: TrafficClass): number;
    readonly limits: ServerLimits;
    readonly load: number;
    readonly logger: Logger;
    readonly methods: MethodTable;
    readonly nowMs: () => number;
    sampleTimes(): number;
}

type ServerInterceptor = (next: UntypedHandler, method: MethodRef) => UntypedHandler;

interface ServerLimits {
    readonly classCallsMax: Readonly<Partial<Record<TrafficClass, number>>>;
    readonly concurrentCallsMax: number;
    readonly connectionCallsMax: number;
    readonly connectionsPerPeerMax: number;
    readonly helloTimeoutMs: number;
    readonly messageBytesMax: number;
    readonly retryAfterMs: number;
}

interface ServerOptions {
    readonly bulkPort?: (() => number | undefined) | undefined;
    readonly clock: Clock;
    readonly compression?: Partial<CompressionPolicy> | undefined;
    readonly identity: {
        readonly id: NodeId;
        readonly role: NodeRole;
    };
    readonly interceptors?: readonly ServerInterceptor[] | undefined;
    readonly limits?: Partial<ServerLimits> | undefined;
    readonly logger: Logger;
    readonly random: Random;
    readonly services: readonly Implementation[];
}

function serverStream<In, Out>(options?: MethodOptions<In, Out>): MethodDefinition<'serverStream', In, Out>;

interface Service<M extends Methods = Methods> {
    readonly methods: M;
    readonly name: string;
}

type ServiceClient<M extends Methods, Options> = {
    readonly [Name in keyof M]: ClientMethod<M[Name], Options>;
};

class SessionBook {
    constructor(store: SessionStore, owner: string);
    delete(key: string): void;
    find(key: string): Uint8Array | undefined;
    save(key: string, session: Uint8Array): void;
    setOwner(owner: string): void;
}

interface SessionStamp {
    readonly acknowledged: number;
    readonly id: number;
    readonly sequence: number;
}

interface SessionStore {
    delete(key: string): void;
    get(key: string): Uint8Array | undefined;
    set(key: string, session: Uint8Array): void;
}

interface Settle {
    reject(error: RpcError): void;
    resolve(value: unknown): void;
}

interface Settle_2 {
    reject(error: RpcError): void;
    resolve(value: unknown): void;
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
    readonly DATA_DIR_LOCKED: ReasonRow;
    readonly DATA_DIR_FOREIGN: ReasonRow;
    readonly DISK_FAILED: ReasonRow;
    readonly LOG_CORRUPT: ReasonRow;
    readonly SNAPSHOT_CORRUPT: ReasonRow;
    readonly STATE_MACHINE_FAILED: ReasonRow;
    readonly MEMBER_DATA_LOST: ReasonRow;
    readonly PEERS_UNREACHABLE: ReasonRow;
    readonly PEERS_DISAGREE: ReasonRow;
    readonly NOT_ADMITTED: ReasonRow;
    readonly JOIN_FAILED: ReasonRow;
    readonly EVENTS_MISSED: ReasonRow;
    readonly BACKUP_CORRUPT: ReasonRow;
    readonly INTERNAL_LIMIT: ReasonRow;
};

type SetupReason = keyof typeof SETUP_REASONS;

interface SharedPut extends CommandSettle {
    readonly bytesMax: number;
    keep(request: Uint8Array): void;
    resolveFrom(replies: Uint8Array, from: number, to: number): void;
    write(to: ByteWriter): void;
}

const silentLogger: Logger;

class SimulatedClock implements Clock {
    constructor(options?: SimulatedClockOptions);
    advance(ms: number): Promise<void>;
    defer(run: () => void): void;
    nextTimerMs(): number;
    nowMs(): number;
    runUntil(predicate: () => boolean, maxMs: number): Promise<boolean>;
    setTimer(delayMs: number, fire: () => void): Timer;
    step(): boolean;
    get timersPending(): number;
    wallMs(): number;
}

interface SimulatedClockOptions {
    readonly startMs?: number;
    readonly wallStartMs?: number;
}

class SimulatedDisk {
    constructor(options: SimulatedDiskOptions);
    capacityBytes: number;
    corrupt(directory: string, name: string, offset: number, bit?: number): void;
    crash(): void;
    directory(name: string): FileSystem;
    hasRoomFor(bytes: number): boolean;
    isCopyOnWrite: boolean;
    isFailing: boolean;
    get isStalled(): boolean;
    set isStalled(value: boolean);
    kill(): void;
    life: number;
    overwrite(directory: string, name: string, offset: number, bytes: Uint8Array): void;
    place(directory: string, name: string, bytes: Uint8Array): void;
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

type Size = number | `${number}${'B' | 'KiB' | 'MiB' | 'GiB'}`;

interface SnapshotDraft {
    close(): Promise<void>;
    discard(): Promise<void>;
    finish(sizeBytes: number, checksum: number): Promise<StoredSnapshot>;
    readonly meta: SnapshotMeta;
    readonly receivedBytes: number;
    write(chunk: Uint8Array): Promise<void>;
}

interface SnapshotInspection {
    readonly file: string;
    readonly index: number;
    readonly sizeBytes: number;
    readonly state: 'good' | 'damaged' | 'unfinished';
    readonly term: number;
    readonly what?: string;
}

interface SnapshotMeta {
    readonly config: Uint8Array;
    readonly index: LogIndex;
    readonly term: Term;
}

interface SnapshotStore {
    draft(meta: SnapshotMeta): Promise<SnapshotDraft>;
    latest(): Promise<StoredSnapshot | undefined>;
    prune(index: LogIndex): Promise<void>;
    read(meta: SnapshotMeta, fromBytes?: number): AsyncIterable<Uint8Array>;
    save(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<StoredSnapshot>;
}

interface SocketAddress {
    readonly host: string;
    readonly port: number;
}

interface SocketBuffers {
    readonly receiveBytes: number;
    readonly sendBytes: number;
}

function startWatchdog(input: WatchdogOptions): () => void;

interface StateMachine {
    apply(index: LogIndex, commands: readonly Uint8Array[], repliesWanted?: boolean): readonly Uint8Array[];
    applyList?(index: LogIndex, commands: Uint8Array, repliesWanted: boolean): Uint8Array;
    restore(chunks: AsyncIterable<Uint8Array>): Promise<void>;
    snapshot(): AsyncIterable<Uint8Array>;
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
}

interface StoredLog {
    readonly base: LogIndex;
    readonly entries: readonly LogEntry[];
    readonly hardState: HardState | undefined;
}

interface StoredSnapshot {
    readonly checksum: number;
    readonly meta: SnapshotMeta;
    readonly sizeBytes: number;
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
    readonly out: SendBuffer;
    pause(): void;
    reset(code: number): void;
    resume(): void;
    setClass(trafficClass: TrafficClass): void;
    setHandler(handler: StreamHandler): void;
    stop(code: number): void;
    readonly trafficClass: TrafficClass;
}

interface StreamHandler {
    onData(data: Buffer, fin: boolean): void;
    onDrained(): void;
    onReset(code: number): void;
    onStopped(code: number): void;
}

interface StreamHost {
    defer(run: () => void): void;
    readonly initiator: boolean;
    retire(stream: MemoryStream): void;
    readonly sender: StreamOutlet;
    readonly streamWindowBytes: number;
    readonly usable: boolean;
}

interface StreamOutlet {
    drop(stream: MemoryStream): void;
    queue(frame: Frame): void;
    ready(stream: MemoryStream): void;
    requestTurn(now: boolean): void;
    setClass(stream: MemoryStream): void;
}

interface StreamOwner {
    readonly initiator: boolean;
    pausedCount: number;
    readonly reader: {
        discard(stream: QuicStream): void;
    };
    requestFlush(now: boolean): void;
    requestRead(): void;
    retire(stream: QuicStream): void;
    shutdown(streamId: number, direction: 0 | 1, code: number): void;
    readonly writer: {
        classChanged(stream: QuicStream): void;
        count(bytes: number): boolean;
        ready(stream: QuicStream): void;
        drop(stream: QuicStream): void;
    };
}

class StreamReader {
    constructor(connection: ReadingConnection);
    added(stream: QuicStream): void;
    discard(stream: QuicStream): void;
    isPending: boolean;
    peerStreamsSeen: number;
    pump(native: NativeConnection): boolean;
    removed(stream: QuicStream): void;
    runTurn(native: NativeConnection): boolean;
}

class StreamSender implements StreamOutlet {
    constructor(connection: SenderHost);
    acknowledged(bytes: number): void;
    add(stream: MemoryStream): void;
    consumed(stream: MemoryStream, bytes: number): void;
    drop(stream: MemoryStream): void;
    queue(frame: Frame): void;
    ready(stream: MemoryStream): void;
    requestTurn(now: boolean): void;
    setClass(stream: MemoryStream): void;
    turn(): void;
    unsentBytes: number;
}

class StreamWriter {
    constructor(connection: WritingConnection, scheduler: SendScheduler);
    added(native: NativeConnection, stream: QuicStream): void;
    checkStopped(native: NativeConnection, stream: QuicStream): void;
    classChanged(stream: QuicStream): void;
    count(bytes: number): boolean;
    drop(stream: QuicStream): void;
    fill(native: NativeConnection, hasBacklog: boolean): boolean;
    findStopped(native: NativeConnection): void;
    ready(stream: QuicStream): void;
    unsentBytes: number;
}

interface SubjectName {
    readonly type: 'dns' | 'uri' | 'ip';
    readonly value: string;
}

const systemClock: Clock;

const systemRandom: Random;

type Tags = Readonly<Record<string, string>>;

type Tags_2 = Readonly<Record<string, string>>;

type Term = Brand<number, 'Term'>;

function testIdentity(role: NodeRole, id: string, notAfterMs?: number): PeerIdentity;

declare namespace testing {
    export {
        MakePair,
        TransportPair,
        EventTrace,
        fixedLatency,
        Latency,
        longTailLatency,
        uniformLatency,
        checkLinearizable,
        LinearizabilityOptions,
        LinearizabilityResult,
        Operation,
        SequentialModel,
        checkKvHistory,
        KV_MODEL,
        KvHistoryResult,
        KvInput,
        KvOperation,
        KvOutput,
        createMemoryNetwork,
        openRecorded,
        RecordingConnection,
        RecordingStream,
        write,
        SimulatedClock,
        SimulatedClockOptions,
        SimulatedDisk,
        SimulatedDiskOptions,
        LinkOptions,
        MessageHandler,
        SimulatedNetwork,
        SimulatedNetworkOptions,
        testIdentity,
        transportContract,
        ProxyDirection,
        ProxyPath,
        UdpProxy,
        UdpProxyOptions
    }
}
export { testing }

interface Ticket {
    readonly client: PeerIdentity;
    readonly key: string;
    readonly server: PeerIdentity;
}

interface Timer {
    cancel(): void;
}

interface TlsFiles {
    readonly caFile: string;
    readonly certFile: string;
    readonly denyFile?: string;
    readonly keyFile: string;
}

class TlsKeeper {
    configFor(host: string): NativeConfig;
    get denied(): ReadonlySet<string>;
    get identity(): PeerIdentity;
    static load(quiche: Quiche, options: ResolvedTransportOptions, source: TlsOptions, clock: Clock, logger: Logger, ticketKey: Uint8Array): Promise<TlsKeeper>;
    reload(): Promise<boolean>;
    get reloadIntervalMs(): number;
    get sessionOwner(): string;
    setTicketKey(key: Uint8Array): void;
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

type TrafficClass = 'control' | 'data' | 'bulk';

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

function transportContract(name: string, makePair: MakePair): void;

interface TransportOptions {
    readonly certificateCheckMs?: number;
    readonly congestionControl?: 'cubic' | 'reno' | 'bbr';
    readonly connectionAgeMsMax?: number;
    readonly connectionsMax?: number;
    readonly connectionWindowBytes?: number;
    readonly datagramBytesMax?: 'auto' | number;
    readonly earlyData?: boolean;
    readonly halfOpenMax?: number;
    readonly handshakeTimeoutMs?: number;
    readonly idleTimeoutMs?: number;
    readonly keepAliveMs?: number;
    readonly retryAboveHalfOpen?: number;
    readonly socketBufferBytes?: number;
    readonly streamsMax?: number;
    readonly streamWindowBytes?: number;
}

interface TransportPair {
    readonly client: Endpoint;
    readonly clientIdentity: PeerIdentity;
    close(): Promise<void>;
    readonly closedAddress: SocketAddress;
    readonly pass?: () => Promise<void>;
    readonly server: Endpoint;
    readonly serverIdentity: PeerIdentity;
    readonly streamsMax: number;
    readonly streamWindowBytes: number;
}

interface TxnCommand {
    readonly compare: readonly Comparison[];
    readonly elseOps: readonly TxnOp[];
    readonly thenOps: readonly TxnOp[];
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
    readonly replies: readonly TxnOpReply[];
    readonly succeeded: boolean;
    readonly type: 'txn';
}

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
    readonly listen?: SocketAddress;
    readonly path?: Partial<ProxyPath>;
    readonly seed?: string | number;
    readonly target: SocketAddress;
    readonly toClient?: Partial<ProxyPath>;
    readonly toTarget?: Partial<ProxyPath>;
}

function unary<In, Out>(options?: MethodOptions<In, Out>): MethodDefinition<'unary', In, Out>;

function uniformLatency(minMs: number, maxMs: number): Latency;

type UntypedHandler = (input: unknown, context: CallContext) => unknown;

type Usability = 0 | 1 | 2;

interface UserGroup {
    readonly id: number;
    readonly machine: StateMachine;
    readonly name?: string | undefined;
}

function verifyBackup(bytes: Buffer): BackupHeader;

class VersionStore {
    constructor(changes?: ChangeLog);
    baseOf(key: number): number;
    bytes: number;
    bytesOf(version: number): number;
    readonly changes: ChangeLog;
    changesFrom(revision: number): number;
    checkRevision(revision: number): void;
    commit(): number;
    compact(revision: number): void;
    compactRevision: number;
    copy(): VersionStore;
    entries(): IterableIterator<[string, number]>;
    firstUnitOf(version: number): number;
    forgetSome(changesMax: number): void;
    forgottenRevision: number;
    get(name: string): KeyValue | undefined;
    itemBefore(version: number): KeyValue | undefined;
    itemOf(version: number): KeyValue | undefined;
    keyCount: number;
    get keyNumbersEnd(): number;
    keyOf(version: number): number;
    leaseOf(name: string): number;
    liveBytes: number;
    load(key: number, modRevision: number, item: Omit<KeyValue, 'key' | 'modRevision'> | undefined): number;
    loadKey(name: string): number;
    nameOf(version: number): string;
    names(range: KeyRange, max: number): string[];
    put(name: string, value: Uint8Array, lease: number): number;
    putEncoded(input: EncodedPut): number;
    range(op: RangeOp): RangeReply;
    remove(name: string): boolean;
    revision: number;
    revisionOf(version: number): number;
    writeVersion(version: number, writer: ByteWriter): void;
}

interface WaitingGroup {
    readonly hasBegun: boolean;
    readonly id: number;
    readonly missing: readonly string[];
    readonly name: string;
    readonly problem?: string | undefined;
}

class WaitingRoom {
    constructor(clock: Clock);
    close(): void;
    get size(): number;
    wait(options: WaitOptions, done: (error: RpcError | undefined) => void): void;
    wake(): void;
}

interface WaitOptions {
    readonly deadlineMs: number;
    readonly pauseMs: number | undefined;
    readonly signals: readonly AbortSignal[];
}

type WatchAnswer = {
    readonly type: 'events';
    readonly events: readonly WatchEvent[];
    readonly revision: number;
    readonly more: boolean;
}
/** The history no longer reaches back: read the state and watch from its revision. */
| {
    readonly type: 'compacted';
    readonly oldestRevision: number;
};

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
    readonly clock: Clock;
    readonly port: MetadataPort;
    readonly random: Random;
}

class WatchHub {
    constructor(store: VersionStore);
    add(options: WatchOptions, wake: () => void): KvWatch;
    flush(): void;
    note(count: number): void;
    remove(watch: KvWatch): void;
    replaced(store: VersionStore): void;
    get size(): number;
    store: VersionStore;
}

interface WatchKeysOptions {
    readonly fromRevision?: number | undefined;
    readonly signal?: AbortSignal | undefined;
    readonly withPrevious?: boolean | undefined;
}

type WatchMessage =
/** The first: what comes after `revision` is told. The next message comes within `heartbeatMs`, if only to say so. */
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
/** The last: the history no longer reaches back. */
| {
    readonly type: 'compacted';
    readonly oldestRevision: number;
};

interface WatchOptions {
    readonly fromRevision: number;
    readonly range: KeyRange;
    readonly withPrevious?: boolean;
}

class Worker extends WorkerNode {
    static start(options: WorkerOptions): Promise<Worker>;
}

type WorkerChange = {
    readonly type: 'added';
    readonly worker: WorkerRecord;
}
/** `previous` has another `instance` when the worker restarted. */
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

interface WorkerDependencies {
    readonly advertise: SocketAddress;
    readonly compression: Partial<CompressionPolicy>;
    readonly directors: readonly SocketAddress[];
    readonly gossip?: GossipSettings | undefined;
    readonly interceptors: readonly ServerInterceptor[];
    readonly limits: Partial<ServerLimits>;
    readonly open: OpenChannel;
    readonly reconnect: BackoffOptions;
    readonly renewRatio: number;
    readonly runtime: NodeRuntime;
    readonly services: readonly Implementation[];
    readonly tags: Readonly<Record<string, string>>;
}

interface WorkerKey {
    readonly id: NodeId;
    readonly instance: string;
}

class WorkerLink implements Candidate {
    constructor(record: WorkerRecord, channel: NodeChannel, knownSinceMs: number, onUsable: () => void);
    add(call: RescuableCall): void;
    answered(): void;
    answers: number;
    began(): void;
    calls: number;
    capacity: number;
    readonly channel: NodeChannel;
    ended(): void;
    readonly hash: number;
    readonly knownSinceMs: number;
    get latencyMs(): number;
    liveness: Liveness;
    othersLoad: number;
    readonly outlier: OutlierRecord;
    outstanding: number;
    record: WorkerRecord;
    refresh(): void;
    remove(call: RescuableCall): void;
    retired: boolean;
    setLiveness(liveness: Liveness): void;
    suspect(suspected: boolean): void;
    suspected: boolean;
    update(record: WorkerRecord): void;
    usability: Usability;
    weight: number;
    zone: string | undefined;
}

interface WorkerMethod {
    readonly idempotent: boolean;
    readonly kind: 'unary' | 'serverStream' | 'clientStream' | 'bidiStream';
    readonly name: string;
}

class WorkerNode implements AsyncDisposable {
    [Symbol.asyncDispose](): Promise<void>;
    constructor(deps: WorkerDependencies);
    get address(): SocketAddress;
    close(): Promise<void>;
    drain(options: {
        readonly timeoutMs: number;
    }): Promise<boolean>;
    get id(): NodeId;
    readonly instance: string;
    membership(): Promise<GossipNode | undefined>;
    nodeStats(): NodeStats;
    ready(timeoutMs: number): Promise<void>;
    get registered(): boolean;
    stats(): WorkerCounters;
}

interface WorkerOptions extends Options {
    readonly advertise?: string | undefined;
    readonly bulkPort?: number | undefined;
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
    readonly router: Router<Selectable>;
    readonly table: WorkerTable;
    readonly watcher: RegistryWatcher;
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

type WorkerState = 'active' | 'draining';

interface WorkerStats {
    readonly address: string;
    readonly calls: number;
    readonly connection: NodeChannelState;
    readonly earlyData: boolean;
    readonly ejected: boolean;
    readonly id: string;
    readonly latencyMs: number;
    readonly outstanding: number;
    readonly resumed: boolean;
    readonly suspected: boolean;
}

class WorkerTable {
    apply(changes: readonly RegistryChange[]): void;
    get(id: NodeId): WorkerRecord | undefined;
    list(): readonly WorkerRecord[];
    livenessOf(id: NodeId): Liveness;
    onChange(listener: (change: WorkerChange) => void): () => void;
    onLiveness(listener: (id: NodeId, liveness: Liveness) => void): () => void;
    position: {
        readonly epoch: string;
        readonly revision: number;
    } | undefined;
    reached(revision: number): void;
    reset(snapshot: RegistrySnapshot, settledAtMs: number, nowMs: number): void;
    setDoubted(suspected: readonly NodeId[], failed: readonly NodeId[]): void;
    setLiveness(id: NodeId, liveness: Liveness): void;
    settle(nowMs: number): void;
    get size(): number;
    version: number;
}

function write(stream: Stream | undefined, data: string | Uint8Array, now?: boolean): void;

interface WriteOptions extends MetadataCallOptions {
    readonly exactlyOnce?: boolean | undefined;
}

interface WritingConnection {
    readonly host: {
        readonly clock: Clock;
    };
    readonly native: NativeConnection | undefined;
    refuse(reason: CloseReason): void;
    retire(stream: QuicStream): void;
    readonly streams: ReadonlyMap<number, QuicStream>;
    readonly usable: boolean;
}
