/** Diagnoses the cluster, and serves the findings of all features. */
import type { Feature, FeatureState } from '../../agent/feature.js'
import { monotonic, wallTime } from '../../agent/system/clock.js'
import { checkUnstableMembers } from '../../reports/suspected.js'
import { createDoctorReport } from './agent/doctor-report.js'
import { checkUnevenSettings } from './agent/uneven-settings.js'
import { diagnose } from './core/doctor.js'
import { OVERLOAD_SAMPLE_INTERVAL_MS, OverloadTracker } from './core/overload-tracker.js'
import { ProgressTracker } from './core/progress-tracker.js'

const PROGRESS_INTERVAL_MS = 10_000

interface DoctorState extends FeatureState {
  readonly tracker: ProgressTracker
  readonly overload: OverloadTracker
}

export const feature: Feature<DoctorState> = {
  open(host) {
    const tracker = new ProgressTracker()
    const observe = (): void => {
      const { sources } = host
      tracker.observe(sources.ring(), () => sources.view(), monotonic())
    }
    const overload = new OverloadTracker()
    const sampleOverload = (): void => overload.addSample(host.node.getOverload(monotonic()))
    return {
      tracker,
      overload,
      start() {
        host.scope.every(PROGRESS_INTERVAL_MS, observe)
        host.scope.every(OVERLOAD_SAMPLE_INTERVAL_MS, sampleOverload)
      },
    }
  },

  routes: (sources) => [{ handlers: { 'GET /v1/doctor': () => createDoctorReport(sources) } }],

  findings(sources, { view, ring }) {
    const now = wallTime()
    const state = sources.features.find(feature)
    const progress = state?.tracker.observe(ring, () => view, monotonic())
    return [
      ...diagnose(view, ring, now, progress),
      ...checkUnstableMembers(view, sources, now),
      ...(state?.overload.listFindings() ?? []),
      ...checkUnevenSettings(view, ring),
    ]
  },
}
