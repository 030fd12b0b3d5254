/** Diagnoses the cluster, and serves the findings of all features. */
import type { Feature, FeatureState } from '../../agent/feature.ts'
import { machineClock, type AgentClock } from '../../agent/system/clock.ts'
import { createDoctorReport } from './agent/doctor-report.ts'
import { checkUnevenSettings } from './agent/uneven-settings.ts'
import { AgentDoctor, PROGRESS_SAMPLE_INTERVAL_MS } from './core/agent-doctor.ts'
import { OVERLOAD_SAMPLE_INTERVAL_MS } from './core/overload-tracker.ts'

interface DoctorState extends FeatureState {
  readonly doctor: AgentDoctor
  readonly clock: AgentClock
}

export const feature: Feature<DoctorState> = {
  open({ clock, node, scope, sources }) {
    const doctor = new AgentDoctor()
    const observe = (): void => {
      doctor.progress.observe(sources.ring(), () => sources.view(), clock.now())
    }
    const sampleOverload = (): void => doctor.overload.addSample(node.getOverload(clock.now()))
    return {
      doctor,
      clock,
      start() {
        scope.every(PROGRESS_SAMPLE_INTERVAL_MS, observe)
        scope.every(OVERLOAD_SAMPLE_INTERVAL_MS, sampleOverload)
      },
    }
  },

  routes: (sources) => [{ handlers: { 'GET /v1/doctor': () => createDoctorReport(sources) } }],

  findings(sources, { view, ring, onlyPresence = false }) {
    const { doctor = new AgentDoctor(), clock = machineClock } =
      sources.features.find(feature) ?? {}
    const now = { wall: clock.wall(), monotonic: clock.now() }
    return [
      ...doctor.listFindings(view, ring, sources, now, {
        hasManagedKeyring: sources.ownKeys,
        onlyPresence,
      }),
      ...checkUnevenSettings(view, ring),
    ]
  },
}
