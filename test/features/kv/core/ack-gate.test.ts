/** Tests how long the holds of snapshots can delay a replica's acknowledgements. */
import { expect, test } from '@jest/globals'
import { Random } from '../../../../src/base/random.ts'
import { AckGate, MAX_ACK_HOLD_MS } from '../../../../src/features/kv/core/requests/ack-gate.ts'
import { VirtualTime } from '../../../harness/virtual-time.ts'

test.each([1, 2, 3])(
  'no acknowledgement passes a hold that lasts, and holds take under half of any 2 s (seed %i)',
  async (seed) => {
    const random = Random.from(seed)
    const time = new VirtualTime()
    const gate = new AckGate({
      ...time.clock(),
      after: (delay, action) => time.after(delay, action),
    })
    /** For each step of 10 ms, how long an acknowledgement waited. */
    const waits: number[] = []
    let passed = 0
    const holds: { hasLasted: boolean; passed: number; hasExpired: boolean }[] = []
    const hold = (): void => {
      const passedBefore = passed
      let hasExpired = false
      const endHold = gate.hold(() => (hasExpired = true))
      time.after(random.between(0, 700), () => {
        const passedDuring = passed - passedBefore
        holds.push({ hasLasted: endHold(), passed: passedDuring, hasExpired })
      })
    }
    for (let i = 0; i < 30; i++) time.after(random.between(0, 20_000), hold)
    for (let step = 0; step < 2200; step++)
      time.after(10 * step, () => gate.pass(() => (waits[step] = (passed++, time.now - 10 * step))))
    await time.until(() => false, 30_000)

    expect(passed).toBe(2200)
    expect(Math.max(...waits)).toBeLessThanOrEqual(MAX_ACK_HOLD_MS)
    const countHeld = (from: number) => waits.slice(from, from + 200).filter(Boolean).length
    expect(Math.max(...waits.map((_, from) => countHeld(from)))).toBeLessThan(100)
    expect(new Set(holds.map(({ hasLasted }) => hasLasted)).size).toBe(2)
    for (const each of holds)
      expect(each).toMatchObject(
        each.hasLasted ? { passed: 0, hasExpired: false } : { hasExpired: true },
      )
  },
)
