/**
 * The exit codes of the agent. A failure that a restart cannot fix has a code above 1, so that a
 * supervisor does not restart the agent (`RestartPreventExitStatus=` in deploy/murmur.service).
 * docs/cli.md is generated from this list.
 */

interface ExitCode {
  readonly code: number
  readonly meaning: string
  /** The codes of the errors that end the agent with this exit code. */
  readonly errors?: readonly string[]
}

export const AGENT_EXIT_CODES: readonly ExitCode[] = [
  {
    code: 0,
    meaning:
      'Stopped on request. If a file hangs, the agent instead ends itself with SIGTERM after 10 s',
  },
  { code: 1, meaning: 'A failure that a restart may fix: port, disk or file' },
  {
    code: 2,
    meaning:
      'A setting is invalid or unsafe. For example, it needs a cipher that the runtime lacks, or ' +
      'it would expose a cluster without a key or an unauthenticated API, bootstrap a second ' +
      'ring, or replace a node with its own stale disk',
    errors: [
      'api.open',
      'application.unclear',
      'application.unused',
      'consul.open',
      'data.owner',
      'data.twice',
      'ephemeral.directory',
      'ephemeral.rows',
      'setting.placeholder',
      'standby.conflict',
      'join.open',
      'keyring.none',
      'keyring.rejected',
      'storage.unused',
      'cipher.unavailable',
      'new.again',
      'new.replace',
      'new.standing',
      'replace.itself',
    ],
  },
  { code: 3, meaning: 'The node was removed or replaced', errors: ['self.banned'] },
  {
    code: 4,
    meaning:
      'Another agent runs with the same host ID. Compare both data directories before you delete one',
    errors: ['identity.conflict', 'identity.in-use'],
  },
  {
    code: 5,
    meaning:
      'The data directory is corrupt, belongs to another cluster or a newer version, or conflicts ' +
      'with `dc`, `rack`, `tokens` or the role of an application host',
    errors: [
      'data.foreign',
      'data.member',
      'data.newer',
      'data.damaged',
      'rows.damaged',
      'place.changed',
    ],
  },
]

export function getExitCode(errorCode: string): number {
  return AGENT_EXIT_CODES.find(({ errors }) => errors?.includes(errorCode))?.code ?? 1
}
