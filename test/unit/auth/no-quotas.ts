/** For services that are tested without a node. */
export const NO_QUOTAS = {
  check: () => undefined,
  store: (_command, _payer, _id, propose) => propose(),
  takeDisk: () => {},
  grow: (_namespace, _payer, limits, propose) => propose({}, limits),
}
