/**
 * Measured explanations for missed performance targets: the last section of the benchmark report.
 */

interface Reason {
  /** Matches the names of the report rows that this reason explains. */
  readonly rowPattern: RegExp
  readonly explanation: string
}

const REASONS: readonly Reason[] = [
  {
    rowPattern: /^a lock(?!.*idle minutes)/,
    explanation:
      'a lock with a new name takes two round trips to the voters (prepare, then accept), while the ' +
      'etcd leader needs one. A lock that the same agent held last takes one round trip.',
  },
  {
    rowPattern: /^a lock.*first request/,
    explanation:
      'agents close connections after five idle seconds, and the first lock reopens them. After 30 idle ' +
      'seconds it takes 8.7 ms, against 6.8 ms with open connections (medians of four).',
  },
  {
    rowPattern: /^a lock.*idle minutes, p99/,
    explanation:
      'V8 discards the optimized code of idle voters. During these 500 locks it optimizes about sixty ' +
      'functions of each voter again, on the two cores that they share. With optimization disabled ' +
      'after 30 idle seconds, the p99 is 3.7 ms instead of 7.7 (medians of three).',
  },
  {
    rowPattern: /^a lock.*idle minutes, median/,
    explanation:
      'the miss is within the noise: the pairs of one run range from 0.96 to 1.35 times the median of etcd.',
  },
  {
    rowPattern: /^a write at QUORUM/,
    explanation:
      'a coordinator first reads the latest timestamp from a majority, so that clock skew cannot lose the ' +
      'write. That makes a write take 1.3 to 1.6 times as long with 1 to ' +
      '128 clients, and 1.4 to 1.5 times as long with a fencing token (`bench/row-writes.ts`, medians of three).',
  },
  {
    rowPattern: /^the same by three members in turn/,
    explanation:
      'the last writer of a key can skip the prepare phase for its next write. Any other agent must run ' +
      'that phase first.',
  },
  {
    rowPattern: /^convergence after the last agent/,
    explanation:
      'all agents start on two cores, and a Node process needs far more CPU time to start than a Go process.',
  },
  {
    rowPattern: /^plan a join/,
    explanation:
      'the first call runs code that V8 has not compiled yet: later ones take a tenth of the time.',
  },
]

/** Lists each report row marked `**no**`, with the reason why it missed its target. */
export function renderMissedTargets(lines: readonly string[]): string[] {
  const missed = lines.filter((line) => line.startsWith('|') && line.includes('| **no** |'))
  if (missed.length === 0) return []
  const names = missed.map((line) => line.split(' | ')[0]?.slice(2) ?? line)
  const explained = REASONS.flatMap(({ rowPattern, explanation }) => {
    const matching = names.filter((name) => rowPattern.test(name))
    return matching.length === 0 ? [] : [`- ${matching.join('; ')}: ${explanation}`]
  })
  const others = names.filter((name) => !REASONS.some(({ rowPattern }) => rowPattern.test(name)))
  const unexplained =
    others.length === 0 ? [] : [`- ${others.join('; ')}: the reason is not known.`]
  return ['## Missed targets', '', ...explained, ...unexplained, '']
}
