/// <reference lib="esnext.disposable" />
/// <reference types="node" />

export interface Options {
  /** The number of nodes, 1 to 3. The default is 1. */
  nodes?: number;
  /** Broker settings, such as `{ "num.partitions": 3 }`. */
  settings?: Record<string, string | number | boolean>;
  /** The path of a file for `ottla apply`. */
  apply?: string;
  /** Turns on TLS, SCRAM and ACLs. `clientSettings` then log in as a super user. */
  secure?: boolean;
  /** The first node's Kafka port, which the others follow. The default is free ports. */
  port?: number;
  /** The HOST:PORT that clients are told for each node, such as a proxy's. */
  advertise?: string | readonly string[];
  /** Limits the start and each later call. The default is 60,000. */
  timeoutMs?: number;
}

/** A node's id and its addresses as HOST:PORT, which a restart keeps. */
export interface Node {
  readonly id: number;
  readonly kafka: string;
  readonly http: string;
}

/** Limits a fault to some requests, and to `times` strikes. `partition` needs `topic`. */
export interface Scope {
  topic?: string;
  partition?: number;
  clientId?: string;
  node?: number;
  times?: number;
}

/** A fault that has started. It ends with `end()`, with `await using`, or with the cluster's `reset()`. */
export interface Fault extends AsyncDisposable {
  /** How often the fault has struck, also after its end. */
  strikes(): Promise<number>;
  /** Ends the fault, and resolves to its strikes. It may be called again. */
  end(): Promise<number>;
}

/** A committed record. Its timestamp is in milliseconds since 1970. */
export interface KafkaRecord {
  partition: number;
  offset: number;
  timestamp: number;
  key: Buffer | null;
  value: Buffer | null;
  headers: { key: string; value: Buffer | null }[];
}

/** A running cluster. It ends with `stop()`, with `await using`, or with this process, which it does not keep alive. */
export interface Cluster extends AsyncDisposable {
  /** The nodes' Kafka addresses, separated by commas. */
  readonly bootstrapServers: string;
  /** The same addresses as a list, for KafkaJS. */
  readonly brokers: string[];
  /** HOST:PORT of the first node's console, REST API and schema registry. */
  readonly http: string;
  /** The temporary directory. */
  readonly data: string;
  readonly nodes: readonly Node[];
  /** The schema registry's URL. */
  readonly registryUrl: string;
  /** All that a client needs to connect. */
  readonly clientSettings: {
    kafkajs: {
      brokers: string[];
      ssl?: { ca: string[] };
      sasl?: { mechanism: "scram-sha-512"; username: string; password: string };
    };
    /** For node-rdkafka and @confluentinc/kafka-javascript. */
    librdkafka: Record<string, string>;
  };
  /** The certificate authority and the super user of a secured cluster. */
  readonly security?: { caFile: string; mechanism: string; username: string; password: string };
  /** Ends a node as a crash would. Its data stays. */
  kill(id: number): Promise<void>;
  /** Starts a node again. If a majority runs, it resolves when the node is in sync. */
  restart(id: number): Promise<void>;
  /** Answers a request, such as "Produce", with an error, such as "NOT_ENOUGH_REPLICAS". */
  fail(request: string, options: Scope & { error: string }): Promise<Fault>;
  /** Sends the response `ms` milliseconds later. A request of null means all requests. */
  delay(request: string | null, options: Scope & { ms: number }): Promise<Fault>;
  /** Does the request's work, then closes the connection without a response. */
  loseResponse(request: string, scope?: Scope): Promise<Fault>;
  /** Closes the connection when such a request arrives, without doing its work. Null means all requests. */
  disconnect(request?: string | null, scope?: Scope): Promise<Fault>;
  /** Freezes a node, as a long garbage collection would. */
  pause(node: number): Promise<Fault>;
  /** Cuts a node off from another, or from all others. Clients still reach it. */
  cut(node: number, other?: number): Promise<Fault>;
  /** Gives a partition (by default 0) another leader, and resolves to that node's id. */
  moveLeader(topic: string, options?: { partition?: number; to?: number }): Promise<number>;
  /** Gives a group or a transactional id another coordinator, and resolves to that node's id. */
  moveCoordinator(options: ({ group: string } | { transactionalId: string }) & { to?: number }): Promise<number>;
  /** Makes a group's members lose their partitions and rejoin, at their next heartbeat. */
  rebalance(group: string): Promise<void>;
  /** Fences a transactional producer, and aborts its open transaction. */
  fence(transactionalId: string): Promise<void>;
  /** Waits for at least `count` committed records (by default for 30 s), and gives all by partition and offset. */
  records(topic: string, options?: { count?: number; timeoutMs?: number }): Promise<KafkaRecord[]>;
  /** Waits (by default for 30 s) until a group or a queue has committed all that its topics have. */
  awaitCaughtUp(group: string, options?: { timeoutMs?: number }): Promise<void>;
  /**
   * Ends all faults, restarts killed nodes, and undoes what tests have made: topics, groups, schemas, open
   * transactions, users, ACLs, quotas and dynamic configs. `apply` is applied again.
   */
  reset(): Promise<void>;
  /** Stops the nodes and removes their data. Further calls do nothing. */
  stop(): Promise<void>;
}

/** The path of the `ottla` command inside this package. It runs this platform's binary. */
export const binary: string;

/** Starts a throwaway cluster, and resolves when all its nodes serve clients. */
export function start(options?: Options): Promise<Cluster>;
