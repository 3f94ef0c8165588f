import Table from 'cli-table3'

const EDGES = ['top', 'bottom'].flatMap((edge) => [edge, `${edge}-mid`, `${edge}-left`, `${edge}-right`])
const LINES = ['left', 'left-mid', 'mid', 'mid-mid', 'right', 'right-mid']
const NO_FRAME = Object.fromEntries([...EDGES, ...LINES].map((name) => [name, '']))

/** Formats a table without borders or colours, so that other tools can parse it. */
export function formatTable(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const table = new Table({
    head: [...head],
    chars: { ...NO_FRAME, middle: '  ' },
    style: { 'padding-left': 0, 'padding-right': 0, head: [], border: [] },
  })
  table.push(...rows.map((row) => [...row]))
  return table.toString().replace(/ +$/gm, '')
}
