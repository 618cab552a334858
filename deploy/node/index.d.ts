/// <reference lib="esnext.disposable" />

export interface Options {
  /** The number of nodes, 1 to 3. The default is 1. */
  nodes?: number;
  /** Broker settings, such as `{ "num.partitions": 3 }`. */
  settings?: Record<string, string | number | boolean>;
  /** The path of a file for `ottla apply`. */
  apply?: string;
  /** Limits the start and each later call. The default is 60,000. */
  timeoutMs?: number;
}

/** A node's id and its addresses as HOST:PORT, which a restart keeps. */
export interface Node {
  readonly id: number;
  readonly kafka: string;
  readonly http: string;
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
  /** Ends a node as a crash would. Its data stays. */
  kill(id: number): Promise<void>;
  /** Starts a node again. If a majority runs, it resolves when the node is in sync. */
  restart(id: number): Promise<void>;
  /** Stops the nodes and removes their data. Further calls do nothing. */
  stop(): Promise<void>;
}

/** The path of the ottla binary inside this package. */
export const binary: string;

/** Starts a throwaway cluster, and resolves when all its nodes serve clients. */
export function start(options?: Options): Promise<Cluster>;
