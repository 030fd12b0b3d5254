/** Diagnoses the cluster, and serves the findings of all features. */
import type { Feature, FeatureState } from '../../agent/feature.js'
import { monotonic, wallTime } from '../../agent/system/clock.js'
import { checkUnstableMembers } from '../../cluster/reports/suspected.js'
import { createDoctorReport } from './agent/doctor-report.js'
import { checkUnevenSettings } from './agent/uneven-settings.js'
import { diagnose } from './core/doctor.js'
import { ProgressTracker } from './core/progress-tracker.js'

const PROGRESS_INTERVAL_MS = 10_000

interface DoctorState extends FeatureState {
  readonly tracker: ProgressTracker
}

export const feature: Feature<DoctorState> = {
  open(host) {
    const tracker = new ProgressTracker()
    const observe = (): void => {
      const { sources } = host
      tracker.observe(sources.ring(), () => sources.view(), monotonic())
    }
    return { tracker, start: () => void host.scope.every(PROGRESS_INTERVAL_MS, observe) }
  },

  routes: (sources) => [{ handlers: { 'GET /v1/doctor': () => createDoctorReport(sources) } }],

  findings(sources, { view, ring }) {
    const now = wallTime()
    const progress = sources.features.find(feature)?.tracker.observe(ring, () => view, monotonic())
    return [
      ...diagnose(view, ring, now, progress),
      ...checkUnstableMembers(view, sources, now),
      ...checkUnevenSettings(view, ring),
    ]
  },
}
