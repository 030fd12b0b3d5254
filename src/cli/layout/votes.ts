/** Formats who proposed the latest ring epochs and who agreed to them, for `murmur moves`. */
import type { MovesResponse } from '../../client/api/change-schemas.ts'
import { wrapParagraph } from '../terminal/clip.ts'
import { formatNameList } from './names.ts'

export function formatVotes(votes: MovesResponse['votes'] = [], columns: number): string[] {
  if (votes.length === 0) return []
  const epochs = votes.flatMap(({ epoch, why, voters, proposedBy, verifiedBy, acceptedBy }) => {
    const count = ({ length }: readonly string[]): string =>
      ` (${length} of ${voters.length} voters)`
    const head = `Epoch ${epoch}: `
    const rows = [
      ['Proposed by', joinNames(proposedBy)],
      ['Same plan computed by', joinNames(verifiedBy) + count(verifiedBy)],
      ['Accepted by', joinNames(acceptedBy) + count(acceptedBy)],
    ] as const
    return [
      ...why.flatMap((text, i) =>
        wrapParagraph(text, columns, i === 0 ? head : ' '.repeat(head.length)),
      ),
      ...rows.flatMap(([label, text]) => wrapParagraph(text, columns, `  ${label.padEnd(23)}`)),
    ]
  })
  const heading =
    'The latest epochs, as each voter reports them. Any voter may propose, and a majority must ' +
    'compute the same plan and accept it. The proposer does not wait for the others, so a voter ' +
    'may accept a plan that only the majority has computed.'
  return ['', ...wrapParagraph(heading, columns), ...epochs]
}

function joinNames(names: readonly string[]): string {
  return formatNameList(names) || 'no report yet'
}
