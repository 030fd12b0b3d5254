/** Registers with a run's recorder which updates the nodes should learn as a result of a fault. */
import type { Millis } from '../../src/base/machine.js'
import type { Fault } from '../fault.js'
import type { RunRecorder } from './recorder.js'
import type { UpdateKind } from './propagation.js'

export function registerExpectedUpdates(recorder: RunRecorder, fault: Fault, now: Millis): void {
  const expect = (news: UpdateKind, names: readonly string[]): void => {
    for (const name of names) recorder.trackUpdate(news, name, now)
  }
  switch (fault.kind) {
    case 'crash':
    case 'outage':
    case 'drain':
      recorder.markStopping(fault.nodes)
      return expect('fall', fault.nodes)
    case 'leave':
      recorder.markStopping(fault.nodes)
      return expect('departure', fault.nodes)
    case 'start':
    case 'restart':
    case 'rejoin':
      return expect('arrival', fault.nodes)
    case 'publish':
      return expect('fact', [fault.node])
    default:
      return
  }
}
