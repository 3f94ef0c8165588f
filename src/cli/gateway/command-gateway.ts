import { readGatewayConfig, SETTING_PATHS, settingAt } from '../../node/config/index.ts'
import type { CommandContext } from '../command-context.ts'
import { openLogging } from '../logging.ts'
import { settingOption } from '../setting-options.ts'
import { watchStopSignals } from '../stop-signals.ts'

const HELP = `
The gateway connects to the cluster as a client. If the nodes require an API key
for the gateway's own requests, set DEBROS_API_KEY.

Examples:
  $ debros gateway
  $ debros gateway --addr 127.0.0.1:6001 --require-auth local
  $ debros gateway --public ./dist
  $ GATEWAY_API_KEYS=some-long-random-text:shop debros gateway
`

const PREFIX = 'gateway-'

export function addGatewayCommand({ program, io, build, finish }: CommandContext): void {
  const command = program
    .command('gateway')
    .summary('run a standalone HTTP and WebSocket gateway')
    .description('Serves a cluster to applications over HTTP and WebSockets, without running a node.')
    .option('-c, --config <file>', 'YAML configuration file')
    .addHelpText('after', HELP)
  const options = SETTING_PATHS.filter((path) => /^(?:gateway|logging)\./.test(path)).flatMap((path) => {
    const setting = settingAt(path)
    const { flag } = setting
    if (flag === undefined) return []
    const help = path === 'gateway.listen_addr' ? 'Listen address. Default: :8080' : setting.help
    return [{ flag, option: settingOption(flag.replace(PREFIX, ''), { ...setting, help }) }]
  })
  for (const { option } of options) command.addOption(option)
  command.action(async (given: Record<string, string | boolean | string[] | undefined>) => {
    const flags = Object.fromEntries(options.map(({ flag, option }) => [flag, given[option.attributeName()]]))
    const file = typeof given.config === 'string' ? given.config : undefined
    const { gateway, logging: settings } = readGatewayConfig({ file, flags, env: io.env })
    const logging = openLogging(settings, io.colors)
    using stop = watchStopSignals(process, () => {}, logging.signals)
    try {
      const { runGateway } = await import('./run-gateway.ts')
      const apiKey = io.env.DEBROS_API_KEY?.trim() || undefined
      finish(await runGateway(gateway, { logger: logging.logger, build, signal: stop.signal, apiKey }))
    } finally {
      await logging.close()
    }
  })
}
