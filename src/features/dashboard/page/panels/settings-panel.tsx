/** The cluster-wide settings. They are fetched only while the panel is open. */
import { useState } from 'preact/hooks'
import { configureDraft, upgradeDraft } from '../changes/draft.ts'
import { ChangeButton } from '../changes/operate.tsx'
import { useApi } from '../live/use-api.ts'
import { AgentMessage } from '../message.tsx'
import { Table } from '../table.tsx'

/** @param epoch the ring epoch; settings change only with a new epoch */
export function SettingsPanel({ epoch }: { readonly epoch: number | null }) {
  const [isOpen, setOpen] = useState(false)
  const { data: config } = useApi('GET /v1/config', isOpen ? { partial: 'true' } : undefined, epoch)
  return (
    <details class="card" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Cluster settings</summary>
      {config !== undefined && (
        <>
          <Table columns={['Setting', 'Value', 'Description', '']} className="settings">
            {config.settings.map(({ name, value, default: defaultValue, values, why }) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <td>
                  {String(value)}{' '}
                  {value !== defaultValue && defaultValue !== '' && (
                    <span class="soft">(default: {String(defaultValue)})</span>
                  )}
                </td>
                <td class="free-text">
                  <AgentMessage text={why} /> <span class="soft">({values})</span>
                </td>
                <td>
                  {epoch !== null && (
                    <ChangeButton draft={configureDraft(name, String(value))}>Change</ChangeButton>
                  )}
                </td>
              </tr>
            ))}
            {config.withheld?.map((name) => (
              <tr key={name}>
                <th scope="row">{name}</th>
                <td class="soft" colSpan={3}>
                  Set, but withheld from this user
                </td>
              </tr>
            ))}
          </Table>
          {epoch !== null && (
            <p class="buttons">
              <ChangeButton draft={upgradeDraft} />
            </p>
          )}
        </>
      )}
    </details>
  )
}
