/**
 * The exit codes of `murmur lock` itself, as opposed to those of its command. They follow `env`,
 * `timeout` and sysexits.h, so few commands use them with another meaning.
 */

/** The lock is held or the voters have no quorum; a later attempt may succeed (EX_TEMPFAIL). */
export const EXIT_NOT_ACQUIRED = 75
export const EXIT_LOCK_FAILURE = 125
export const EXIT_NOT_EXECUTABLE = 126
export const EXIT_NOT_FOUND = 127

/** For the command's help and docs/cli.md. */
export const LOCK_EXIT_CODES = [
  {
    code: EXIT_NOT_ACQUIRED,
    meaning: 'the command did not run: the lock is held (change it with -E), or there is no quorum',
  },
  {
    code: EXIT_LOCK_FAILURE,
    meaning: 'the agent is unreachable or rejected the request, or the lock was lost',
  },
  { code: EXIT_NOT_EXECUTABLE, meaning: 'the command is not executable' },
  { code: EXIT_NOT_FOUND, meaning: 'the command was not found' },
]
