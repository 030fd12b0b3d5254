/** Diagnoses the cluster, and serves the findings of all features. */
import type { Feature } from '../../agent/feature.js'
import { wallTime } from '../../agent/system/clock.js'
import { checkFlappingMembers } from '../../cluster/reports/suspected.js'
import { createDoctorReport } from './agent/doctor-report.js'
import { diagnose } from './core/doctor.js'

export const feature: Feature = {
  routes: (sources) => [{ handlers: { 'GET /v1/doctor': () => createDoctorReport(sources) } }],
  findings(sources, { view, ring }) {
    const now = wallTime()
    return [...diagnose(view, ring, now), ...checkFlappingMembers(view, sources, now)]
  },
}
