/**
 * Measured explanations for missed performance targets: the last section of the benchmark report.
 */

interface Reason {
  /** Matches the names of the report rows that this reason explains. */
  readonly of: RegExp
  readonly why: string
}

const REASONS: readonly Reason[] = [
  {
    of: /^a lock(?!.*of rest)/,
    why:
      'a lock of a new name takes two rounds of questions among the voters (a promise, then the value), while the ' +
      'leader of etcd needs one. A lock that the agent had last takes one round.',
  },
  {
    of: /^a lock.*the first/,
    why:
      'agents close connections that were quiet for five seconds, and the first lock opens them again. After half a ' +
      'minute of rest it took 8.7 ms, and 6.8 ms where the connections had stayed open (medians of four).',
  },
  {
    of: /^a lock.*rest, p99/,
    why:
      'V8 gives memory back during the rest, and with it the code of the voters that it had optimized. It optimizes ' +
      'some sixty functions of each again during these 500 locks, on the two processors that all of them share. ' +
      'Forbidden to optimize after half a minute of rest, it left the p99 at 3.7 ms instead of 7.7 (medians of three).',
  },
  {
    of: /^a lock.*rest, median/,
    why:
      'the pairs of one sitting had 0.96 to 1.35 times the median of etcd, more than what the bar is missed by, and ' +
      'another sitting of the same day 1.00 times.',
  },
  {
    of: /^a write at QUORUM/,
    why:
      'before it writes, a coordinator asks a majority how late their stamps are, so that the write counts whatever the ' +
      'clocks show. Beside a build of 1ad6ef40, which did not ask, a write takes 1.3 to 1.6 times as long with 1 to ' +
      '128 clients, and 1.4 to 1.5 times as long with the token of a lock (`bench/row-writes.ts`, medians of three, beside other work).',
  },
  {
    of: /^the same by three members in turn/,
    why:
      'the voters promise the next write of a key to the agent that wrote it last. Another one has to ask for that ' +
      'promise first.',
  },
  {
    of: /^from the last readiness/,
    why: 'all agents begin on two cores, and a Node process takes far more processor time to start than one of Go.',
  },
  {
    of: /^plan a join/,
    why: 'the first call runs code that V8 has not compiled yet: later ones take a tenth of the time.',
  },
]

/** Lists each report row marked `**no**`, with the reason why it missed its target. */
export function renderMissedTargets(lines: readonly string[]): string[] {
  const missed = lines.filter((line) => line.startsWith('|') && line.includes('| **no** |'))
  if (missed.length === 0) return []
  const names = missed.map((line) => line.split(' | ')[0]?.slice(2) ?? line)
  const explained = REASONS.flatMap(({ of, why }) => {
    const some = names.filter((name) => of.test(name))
    return some.length === 0 ? [] : [`- ${some.join('; ')}: ${why}`]
  })
  const others = names.filter((name) => !REASONS.some(({ of }) => of.test(name)))
  const open = others.length === 0 ? [] : [`- ${others.join('; ')}: the reason is not known.`]
  return ['## Missed bars', '', ...explained, ...open, '']
}
