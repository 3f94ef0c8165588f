/** Holds back the calls of a data service while the node is below the feature level at which it serves callers. */
import { type CallOptions, SERVICE_METHODS, type ServiceMethod, type ServiceName } from '../api/index.ts'
import { type FeatureLevel, limitsOf } from '../cluster/index.ts'
import { withMethods } from './with-methods.ts'

/** An operator must be able to take a backup before removing a member. The other two only end work. */
const AT_EVERY_LEVEL = ['database.backup', 'batches.abandon', 'queuedWrites.flush']

type Method = (...args: unknown[]) => Promise<unknown> & AsyncIterable<unknown>

export function whenServed<Service extends object>(
  featureLevel: Pick<FeatureLevel, 'isServed' | 'untilServed'>,
  name: ServiceName,
  service: Service,
): Service {
  const hold = (method: string, { arity, kind }: ServiceMethod) => {
    const call = (args: unknown[]) => Reflect.apply(Reflect.get(service, method) as Method, service, args)
    const served = (args: unknown[]) =>
      featureLevel.untilServed(limitsOf((args[arity - 1] ?? {}) as CallOptions))
    const callLater = async (args: unknown[]) => {
      await served(args)
      return await call(args)
    }
    const streamLater = async function* (args: unknown[]) {
      await served(args)
      yield* call(args)
    }
    const later = kind === 'stream' ? streamLater : callLater
    return (...args: unknown[]) => (featureLevel.isServed ? call(args) : later(args))
  }
  const held = Object.entries<ServiceMethod>(SERVICE_METHODS[name])
    .filter(([method]) => !AT_EVERY_LEVEL.includes(`${name}.${method}`))
    .map(([method, description]) => [method, hold(method, description)])
  return withMethods(service, Object.fromEntries(held))
}
