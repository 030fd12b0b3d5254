/** Records the node's inputs for `murmur replay`. */
import type { Feature } from '../../agent/feature.js'

const MIB = 1024 * 1024

export const feature: Feature = {
  async wrapNode(self, { configuration, log, scope }) {
    const { record: path, recordSize, recordKeep: maxSegments } = configuration
    const { openRecorder } = await import('./agent/recorder.js')
    const recorder = await openRecorder({
      path,
      segmentBytes: recordSize * MIB,
      maxSegments,
      self,
      log,
    })
    scope.deferTask(() => recorder?.close())
    return recorder
  },
}
