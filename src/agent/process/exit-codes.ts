/**
 * The exit code of an agent's process, by the code of its failure. 0 is a stop that was asked for, 1
 * a failure that the next start may not meet, 2 a setting that is not valid. Failures that no restart
 * mends have codes of their own, so that a supervisor does not start the agent again
 * (`RestartPreventExitStatus=` of deploy/murmur.service). docs/install.md lists them.
 */
const CODES: Readonly<Record<string, number>> = {
  /** The settings would open the API to other hosts without a token. */
  'api.open': 2,
  'consul.open': 2,
  /** They contradict each other. */
  'data.twice': 2,
  'ephemeral.directory': 2,
  'ephemeral.rows': 2,
  'keyring.none': 2,
  'storage.unused': 2,
  /** They would found a second ring. */
  'new.again': 2,
  'new.replace': 2,
  /** The agent would replace itself, with the very disk that is of no use any more. */
  'replace.itself': 2,
  /** The node was removed from the cluster, or replaced. */
  'self.banned': 3,
  /** Another agent has the identity of this data directory. */
  'identity.conflict': 4,
  'identity.in-use': 4,
  /** The data directory and the settings or the program do not belong together. */
  'data.foreign': 5,
  'data.newer': 5,
  'data.damaged': 5,
  'rows.damaged': 5,
  'place.changed': 5,
}

export function exitCodeOf(failure: string): number {
  return CODES[failure] ?? 1
}
