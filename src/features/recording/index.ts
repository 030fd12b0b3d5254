/** Records the node's inputs for `murmur replay`. */
import type { Feature } from '../../agent/feature.js'

export const feature: Feature = {
  async check({ record }) {
    const { hasPreviousRecording } = await import('./agent/files.js')
    await hasPreviousRecording(record)
  },

  async wrapNode(self, startup) {
    const { openRecorder } = await import('./agent/recorder.js')
    return openRecorder(self, startup)
  },
}
