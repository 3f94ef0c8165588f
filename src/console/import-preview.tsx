/** Shows the first rows of an import as they would be stored, below the column that each value goes to. */
import type { JSX } from 'preact'
import { type ImportOptions, type ImportPlan, importedLiteral } from '../import/index.ts'
import { countText, Scroll } from './parts.tsx'
import { Text } from './values.tsx'

interface PreviewInit extends Pick<ImportOptions, 'columns' | 'into'> {
  readonly plan: ImportPlan
  readonly remap: (into: readonly string[]) => void
}

export function ImportPreview({ plan, columns, into, remap }: PreviewInit): JSX.Element {
  const { header, targets, preview, count, doubts, notes } = plan
  const names = into ?? targets.map((column) => column?.name ?? '')
  const headings = names.map((_, i) => header?.fields[i] || `Column ${i + 1}`)
  const choose = (at: number, name: string): void =>
    remap(names.map((one) => (one === name ? '' : one)).with(at, name))
  return (
    <>
      <p>
        {count > preview.length && `The first ${preview.length} of `}
        {countText(count, 'row')} to be stored. Text is shown in quotes.
        {columns && ' Choose where each column goes.'}
      </p>
      <Scroll label="Preview">
        <table class="mapping">
          <thead>
            <tr>
              {headings.map((heading, i) => (
                <th scope="col" key={i}>
                  <Text text={columns ? `${heading} →` : (names[i] ?? '')} />
                  {!columns && <span class="quiet"> {targets[i]?.type}</span>}
                  {columns && (
                    <select
                      aria-label={`Column for ${heading}`}
                      value={names[i]}
                      onChange={({ currentTarget }) => choose(i, currentTarget.value)}
                    >
                      {columns.map(({ name, type }) => (
                        <option key={name} value={name}>
                          {type ? `${name} (${type})` : name}
                        </option>
                      ))}
                      <option value="">(left out)</option>
                    </select>
                  )}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {preview.map(({ line, values }) => (
              <tr key={line}>
                {values.map((value, i) => (
                  <td key={i}>{targets[i] && <Text text={importedLiteral(value)} />}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </Scroll>
      <div role="status">
        {[...doubts, ...notes].map((text, i) => (
          <p key={text} class={i < doubts.length ? 'notice warning' : 'quiet'}>
            <Text text={text} isBlock />
          </p>
        ))}
      </div>
    </>
  )
}
