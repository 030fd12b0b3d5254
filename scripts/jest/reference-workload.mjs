/**
 * A fixed computation, whose CPU time is the unit of the tests' costs and budgets, because machines
 * differ. Like a simulation, it allocates small objects and looks them up. It uses no code of the
 * project, and any change to it invalidates test/costs.tsv and test/budgets.json.
 */

const ROUNDS = 40
const UPDATES_PER_ROUND = 75_000
const KEY_COUNT = 1000
const MIN_SAMPLES = 5

/**
 * Reads this thread's time where Node can, because Jest runs a single test file, with all its
 * threads, in the process of the reporter.
 */
const readCpuUsage = /** @type {typeof process.cpuUsage} */ (
  Reflect.get(process, 'threadCpuUsage') ?? Reflect.get(process, 'cpuUsage')
)

/**
 * Times single rounds of the workload while the tests run. The speed of a shared core varies by a
 * factor of two, so a measurement before or after the tests would not compare with theirs.
 */
export class ReferenceSampler {
  #sampleCount = 0
  #sampledSeconds = 0

  constructor() {
    // The first round also compiles the code, so it does not count.
    runRound()
  }

  sample() {
    const start = readCpuUsage()
    runRound()
    const { user, system } = readCpuUsage(start)
    this.#sampledSeconds += (user + system) / 1e6
    this.#sampleCount++
  }

  /** @returns {number} the CPU seconds of the whole workload, at the mean speed of the samples */
  getSeconds() {
    while (this.#sampleCount < MIN_SAMPLES) this.sample()
    return (ROUNDS * this.#sampledSeconds) / this.#sampleCount
  }
}

function runRound() {
  /** @type {Map<string, { count: number }>} */
  const counts = new Map()
  for (let update = 0, random = 1; update < UPDATES_PER_ROUND; update++) {
    random = (random * 48_271) % 2_147_483_647
    const key = `key-${random % KEY_COUNT}`
    counts.set(key, { count: (counts.get(key)?.count ?? 0) + 1 })
  }
  return counts
}
