/** Tests the measurement of a test file's CPU time, with processes that use a known amount. */
import { expect, test } from '@jest/globals'
import { execFileSync } from 'node:child_process'
import { OrphanSampler, startCpuTimer } from '../../scripts/jest/cpu-time.ts'
import { until } from '../harness/until.ts'

const WORK_SECONDS = 0.5
const WORK = `while (process.cpuUsage().user + process.cpuUsage().system < ${WORK_SECONDS * 1e6});`
/** The kernel rounds user and system time down to 10 ms each. */
const MIN_SECONDS = WORK_SECONDS - 0.03
const FILE = 'measured.test.ts'

const testOnLinux = process.platform === 'linux' ? test : test.skip

testOnLinux('the CPU time of a test file includes a child process that it waits for', () => {
  const getSeconds = startCpuTimer(FILE)
  execFileSync(process.execPath, ['--eval', WORK])
  expect(getSeconds()).toBeGreaterThan(MIN_SECONDS)
})

testOnLinux(
  'the CPU time of an orphan counts for the file that started it, and no other',
  async () => {
    const sampler = new OrphanSampler()
    startCpuTimer(FILE)
    const script = '"$0" --eval "$1" >/dev/null 2>&1 & echo $!'
    const program = `${WORK} setTimeout(() => {}, 300_000)`
    const pid = execFileSync('sh', ['-c', script, process.execPath, program], { encoding: 'utf8' })
    try {
      await until(() => sampler.getSeconds(FILE) > MIN_SECONDS)
      expect(sampler.getSeconds('other.test.ts')).toBe(0)
    } finally {
      sampler.stop()
      process.kill(Number(pid))
    }
  },
)
