/** Registers with a run's recorder which updates the nodes should learn as a result of a fault. */
import type { Millis } from '../../src/base/machine.js'
import type { Fault } from '../fault.js'
import type { RunRecorder } from './recorder.js'
import type { SpreadNews } from './spread.js'

export function announce(recorder: RunRecorder, fault: Fault, now: Millis): void {
  const about = (news: SpreadNews, names: readonly string[]): void => {
    for (const name of names) recorder.news(news, name, now)
  }
  switch (fault.kind) {
    case 'crash':
    case 'outage':
    case 'drain':
      recorder.end(fault.nodes)
      return about('fall', fault.nodes)
    case 'leave':
      recorder.end(fault.nodes)
      return about('departure', fault.nodes)
    case 'start':
    case 'restart':
    case 'rejoin':
      return about('arrival', fault.nodes)
    case 'publish':
      return about('fact', [fault.node])
    default:
      return
  }
}
