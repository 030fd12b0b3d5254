/** Formats the risks of a ring change, for the CLI and the dashboard. */
import type { PreviewResponse } from '../../client/api/change-schemas.ts'

/** A change that fills the disks of a large ring has a warning for each node. */
const MAX_WARNINGS = 10

export function formatWarnings(warnings: PreviewResponse['warnings'] = []): string[] {
  const hidden = warnings.length - MAX_WARNINGS
  return [
    ...warnings.slice(0, MAX_WARNINGS).map(({ what }) => `Warning: ${what}.`),
    ...(hidden > 0 ? [`Warning: ${hidden} more like these.`] : []),
  ]
}
