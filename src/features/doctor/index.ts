/** Diagnoses the cluster, and serves the findings of all features. */
import type { Feature, FeatureState } from '../../agent/feature.js'
import { monotonic, wallTime } from '../../agent/system/clock.js'
import { createDoctorReport } from './agent/doctor-report.js'
import { checkUnevenSettings } from './agent/uneven-settings.js'
import { AgentDoctor, PROGRESS_SAMPLE_INTERVAL_MS } from './core/agent-doctor.js'
import { OVERLOAD_SAMPLE_INTERVAL_MS } from './core/overload-tracker.js'

interface DoctorState extends FeatureState {
  readonly doctor: AgentDoctor
}

export const feature: Feature<DoctorState> = {
  open(host) {
    const doctor = new AgentDoctor()
    const observe = (): void => {
      const { sources } = host
      doctor.progress.observe(sources.ring(), () => sources.view(), monotonic())
    }
    const sampleOverload = (): void => doctor.overload.addSample(host.node.getOverload(monotonic()))
    return {
      doctor,
      start() {
        host.scope.every(PROGRESS_SAMPLE_INTERVAL_MS, observe)
        host.scope.every(OVERLOAD_SAMPLE_INTERVAL_MS, sampleOverload)
      },
    }
  },

  routes: (sources) => [{ handlers: { 'GET /v1/doctor': () => createDoctorReport(sources) } }],

  findings(sources, { view, ring }) {
    const doctor = sources.features.find(feature)?.doctor ?? new AgentDoctor()
    const now = { wall: wallTime(), monotonic: monotonic() }
    return [
      ...doctor.listFindings(view, ring, sources, now, { hasManagedKeyring: sources.ownKeys }),
      ...checkUnevenSettings(view, ring),
    ]
  },
}
