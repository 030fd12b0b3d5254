/** The cluster-wide settings. They are fetched only while the panel is open. */
import { useState } from 'preact/hooks'
import { configure, upgrade } from '../changes/draft.js'
import { ChangeButton } from '../changes/operate.js'
import { useAnswer } from '../live/use-answer.js'
import { Said } from '../said.js'
import { Table } from '../table.js'

/** @param epoch the ring epoch; settings change only with a new epoch */
export function SettingsPanel({ epoch }: { readonly epoch: number | null }) {
  const [isOpen, setOpen] = useState(false)
  const { answer: config } = useAnswer('GET /v1/config', isOpen ? {} : undefined, epoch)
  return (
    <details class="card" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Cluster settings</summary>
      {config !== undefined && (
        <>
          <Table columns={['Setting', 'Value', 'Description', '']} look="settings">
            {config.settings.map(({ name, value, default: usual, values, why }) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <td>
                  {String(value)}{' '}
                  {value !== usual && usual !== '' && (
                    <span class="soft">(default: {String(usual)})</span>
                  )}
                </td>
                <td class="words">
                  <Said text={why} /> <span class="soft">({values})</span>
                </td>
                <td>
                  {epoch !== null && (
                    <ChangeButton draft={configure(name, String(value))}>Change</ChangeButton>
                  )}
                </td>
              </tr>
            ))}
          </Table>
          {epoch !== null && (
            <p class="buttons">
              <ChangeButton draft={upgrade} />
            </p>
          )}
        </>
      )}
    </details>
  )
}
