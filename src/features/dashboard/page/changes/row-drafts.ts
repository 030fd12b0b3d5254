/** Drafts for writing and deleting a single row. */
import { buildHttpRequest } from '../../../../client/api/route-types.ts'
import { formatCommandWithText, type ChangeDraft } from './draft.ts'

export interface RowRef {
  readonly keyspace: string
  readonly key: string
}

/**
 * @param lastValue the value that was last read: null if the row does not exist, undefined if no replica
 *   responded
 * @param readAt the time of day at which it was read
 */
export function writeRowDraft(
  row: RowRef,
  lastValue: string | null | undefined,
  readAt: string,
): ChangeDraft {
  const noValueMessage =
    lastValue === null
      ? `This creates the row, which did not exist at ${readAt}.`
      : 'No replica responded, so this may overwrite a row.'
  return {
    title: `Write ${row.key}`,
    description:
      typeof lastValue === 'string'
        ? `This overwrites whatever the row holds by then. At ${readAt}, that was: ${lastValue}`
        : noValueMessage,
    fields: [{ name: 'value', label: 'Value', value: '', isMultiline: true }],
    doneMessage: 'Row written.',
    role: 'rows',
    hasPreview: false,
    request: ({ values: { value = '' } }) => ({
      build: () => buildHttpRequest('PUT /v1/kv/:keyspace/:key', { ...row, body: value }),
      command: formatCommandWithText('kv put', row.keyspace, row.key, value),
    }),
  }
}

export function deleteRowDraft(row: RowRef, lastValue: string, readAt: string): ChangeDraft {
  return {
    title: `Delete ${row.key}`,
    description: `This deletes the row from all replicas, whatever it holds by then. At ${readAt}, that was: ${lastValue}`,
    doneMessage: 'Row deleted.',
    role: 'rows',
    confirmationText: row.key,
    hasPreview: false,
    request: () => ({
      build: () => buildHttpRequest('DELETE /v1/kv/:keyspace/:key', { ...row }),
      command: formatCommandWithText('kv delete', row.keyspace, row.key),
    }),
  }
}
