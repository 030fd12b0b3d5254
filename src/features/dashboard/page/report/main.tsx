import { render } from 'preact'
import { escapeText } from '../../../../base/text/escape-text.ts'
import { REPORT_ELEMENT_ID, type ClusterReport } from '../../../common/cli/cluster-report.ts'
import { installSanitizer } from '../sanitize.ts'
import { ReportPage } from './report-page.tsx'

// oxlint-disable-next-line typescript/no-unsafe-assignment -- The same build wrote the JSON.
const report: ClusterReport = JSON.parse(
  document.getElementById(REPORT_ELEMENT_ID)?.textContent ?? '',
)
document.title = escapeText(
  `Report on ${report.cluster ?? 'a cluster'}, ${report.time.slice(0, 10)}`,
)
installSanitizer()
// The element with the JSON stays, so a page that the browser saves still has it.
render(<ReportPage report={report} />, document.body.appendChild(document.createElement('div')))
