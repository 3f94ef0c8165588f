/** Prints what the app gets. Sums of money are compared in cents, because their rounding was accepted. */
export async function show(
  title: string,
  work: PromiseLike<unknown>,
  nameOf = (_error): string => 'rejected',
) {
  const result = await Promise.resolve(work).catch(nameOf)
  const plain = (key, value) =>
    key === 'balance' && value !== null
      ? Number(value).toFixed(2)
      : typeof value === 'bigint'
        ? `${value}n`
        : value
  console.log(`${title}: ${JSON.stringify(result, plain)}`)
}

export const idOf = (n: number): string => `00000000-0000-4000-8000-${String(n).padStart(12, '0')}`
