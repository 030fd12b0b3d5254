/**
 * Keeps chapter 35's eighth bug out of its checks. Every node that follows chapter 19 has it, so
 * it must neither fail a correct test, nor pass for a planted bug.
 */
import type { Millis } from '../../../src/base/machine.js'
import type { Cluster } from '../given/cluster.js'
import { CALM_MS, type History } from '../given/scenario.js'
import type { Target } from './bugs.js'

/** Six running detectors send about twelve messages per second. */
const MAX_GAP_MS: Millis = 3000

/** Whether all detectors stood still at once, after the last fault. */
function hasFallenSilent({ messages, now }: Cluster): boolean {
  let last = now - CALM_MS
  for (const message of messages) {
    if (message.at <= last || !message.text.startsWith('swim ')) continue
    if (message.at - last > MAX_GAP_MS) return true
    last = message.at
  }
  return now - last > MAX_GAP_MS
}

/** The history as it would be if every detector had recovered when the last fault ended. */
function recoverDetectors(history: History): History {
  const at = history.end - CALM_MS
  const earlier = history.verdicts.filter((verdict) => verdict.at < at)
  const last = new Map(earlier.map((verdict) => [`${verdict.by} ${verdict.peer}`, verdict]))
  const recoveries = [...last.values()]
    .filter(({ isDown }) => isDown)
    .map((verdict) => ({ ...verdict, at, isDown: false }))
  return { ...history, verdicts: [...earlier, ...recoveries] }
}

/** The same node, whose detector seems to recover in a run in which it falls silent. */
export function excuseSilence({ cluster, alter = (history) => history }: Target): Target {
  return {
    cluster,
    alter: (history, nodes) =>
      alter(hasFallenSilent(nodes) ? recoverDetectors(history) : history, nodes),
  }
}
