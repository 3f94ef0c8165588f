/** Batches as versions at feature level 5 proposed them. Nodes only replay these. */
import { type BatchRequest, planOf } from '../../../../src/sql/batches/plan.ts'

export function atLevel5({ statements, batch }: BatchRequest) {
  const { state, ...rest } = planOf(batch)
  const counters = `${state.lastInsertId} ${state.changes} ${state.totalChanges}`
  return { statements, batch: JSON.stringify({ counters, settings: state.settings, ...rest }) }
}
