/** The value of a row whose key cannot be part of a URL path, so that only a batch can read it. */
import { formatReplicaValue } from '../../../common/cli/replicas-layout.ts'
import * as v from 'valibot'
import { useRole } from '../changes/operate.tsx'
import type { RowRef } from '../changes/row-drafts.ts'
import { useApi } from '../live/use-api.ts'

const Row = v.object({ value: v.nullable(v.string()), stamp: v.nullable(v.string()) })

/** URLs drop these segments, even if they are percent-encoded. */
export function needsBatch({ key }: RowRef): boolean {
  return key === '.' || key === '..'
}

/** Renders nothing if the agents store no rows or the user may not read them. */
export function BatchRow({ row, time }: { readonly row: RowRef; readonly time: number }) {
  const input = { keyspace: row.keyspace, body: { get: [row.key] } }
  const { data } = useApi('POST /v1/kv/:keyspace', useRole('rows') ? input : undefined, time)
  if (data === undefined) return null
  const [result] = data.results
  const value = !v.is(Row, result)
    ? 'The row cannot be read now.'
    : result.value === null
      ? 'There is no such row.'
      : `Value: ${formatReplicaValue(result)}`
  return (
    <div class="row">
      <p class="free-text">{value}</p>
      <p class="soft">
        A URL cannot contain this key, so the page can neither compare its replicas nor change it.
      </p>
    </div>
  )
}
