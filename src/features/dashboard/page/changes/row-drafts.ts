/** Drafts for writing and deleting a single row. */
import { buildHttpRequest } from '../../../../client/api/route-types.ts'
import { formatCommandWithText, type ChangeDraft } from './draft.ts'

export interface RowRef {
  readonly keyspace: string
  readonly key: string
}

/**
 * @param currentValue the current value: null if the row does not exist, undefined if no replica
 *   responded
 */
export function writeRowDraft(row: RowRef, currentValue: string | null | undefined): ChangeDraft {
  const noValueMessage =
    currentValue === null
      ? 'This creates a new row.'
      : 'No replica responded, so this may overwrite a row.'
  return {
    title: `Write ${row.key}`,
    description:
      typeof currentValue === 'string'
        ? `This overwrites the current value: ${currentValue}`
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

export function deleteRowDraft(row: RowRef, currentValue: string): ChangeDraft {
  return {
    title: `Delete ${row.key}`,
    description: `This deletes the row from all replicas. Current value: ${currentValue}`,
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
