/** The keyspaces with their replication and repair status. Hidden if the cluster has no use for them. */

import { compare, copiesOf, createKeyspace, drop, keyspace } from '../changes/draft.js'
import { ChangeButton } from '../changes/operate.js'
import { storesData, type View } from '../live/view.js'
import { agoIn } from '../words.js'
import { Table } from '../table.js'

export function showsKeyspaces(view: View): boolean {
  return view.cluster.keyspaces.length > 0 || storesData(view)
}

export function CopiesPanel({ view }: { readonly view: View }) {
  if (!showsKeyspaces(view)) return null
  const { repair, cluster, status, time } = view
  const proofs = new Map(repair.keyspaces.map((each) => [each.keyspace, each]))
  return (
    <section aria-labelledby="copies-title" class="card">
      <h2 id="copies-title">Keyspaces</h2>
      {cluster.keyspaces.length === 0 && <p class="soft">No keyspaces yet.</p>}
      {cluster.keyspaces.length > 0 && (
        <Table columns={['Keyspace', 'Replication factor', 'Last full repair', '']}>
          {cluster.keyspaces.map(({ name, replication }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td class="wraps">{copiesOf(replication).replaceAll(',', ', ')}</td>
              <td class="wraps">{sayProof(proofs.get(name), time)}</td>
              <td>
                <ChangeButton draft={keyspace('alter', name, copiesOf(replication))}>
                  Alter
                </ChangeButton>{' '}
                <ChangeButton draft={drop(name)}>Drop</ChangeButton>
              </td>
            </tr>
          ))}
        </Table>
      )}
      {repair.behind.map(({ hostId, name, rows, more }) => (
        <p key={hostId}>
          <strong>{name}</strong> is missing {more ? `more than ${rows}` : rows} rows
          {rows > 0 && '; hints for them are pending'}.
        </p>
      ))}
      <p class="buttons">
        {cluster.epoch !== null && <ChangeButton draft={createKeyspace(status.nodes)} />}
        {repair.keyspaces.length > 0 && <ChangeButton draft={compare('')} />}
      </p>
    </section>
  )
}

type Proof = View['repair']['keyspaces'][number]

function sayProof(proof: Proof | undefined, now: number): string {
  if (proof === undefined) return ''
  const { provedTo, waitsFor } = proof
  const when = provedTo === null ? 'never' : agoIn(Date.parse(provedTo), now)
  return waitsFor.length === 0 ? when : `${when}, waiting for ${waitsFor.join(', ')}`
}
