/** Records the node's inputs for `murmur replay`. */
import type { Feature } from '../../agent/feature.ts'

export const feature: Feature = {
  async check({ record }) {
    const { hasPreviousRecording } = await import('./agent/files.ts')
    await hasPreviousRecording(record)
  },

  async wrapNode(self, startup) {
    const { openRecorder } = await import('./agent/recorder.ts')
    return openRecorder(self, startup)
  },
}
