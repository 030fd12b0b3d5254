/** The options of `murmur local`. */

export interface LocalOptions {
  readonly dir: string
}

export interface UpOptions extends LocalOptions {
  readonly nodes?: number
  readonly basePort?: number
  readonly detach?: true
  readonly watch?: true
  /** Whether to encrypt traffic between agents. */
  readonly secure?: true
  /** Seconds after which the cluster is stopped. */
  readonly for?: number
  /** The number of agents that bootstrap the ring together. */
  readonly expect?: number
}
