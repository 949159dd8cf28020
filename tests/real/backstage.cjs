// Calls the API layer of PagerDuty's Backstage plugin, without Backstage. Prints a line per call: its name, a tab, and any error.
const assert = require('node:assert/strict');

const { URL: url, TOKEN, KEY, SERVICE, DATABASE, PLUGIN } = process.env;
const api = require(`${PLUGIN}/dist/apis/pagerduty.cjs.js`);
const { loadAuthConfig } = require(`${PLUGIN}/dist/auth/auth.cjs.js`);

const settings = { 'pagerDuty.apiBaseUrl': url, 'pagerDuty.eventsBaseUrl': `${url}/v2`, 'pagerDuty.apiToken': TOKEN };
const setting = (name) => settings[name];
const config = { getOptional: setting, getOptionalString: setting, getString: setting };
const logger = { debug() {}, info() {}, warn() {}, error() {} };

const dependency = [{ dependent_service: { id: SERVICE, type: 'service' }, supporting_service: { id: DATABASE, type: 'service' } }];
const supporters = async () => (await api.getServiceRelationshipsById(SERVICE)).map((found) => found.supporting_service.id);

const calls = {
  getServiceByIntegrationKey: async () => assert.equal((await api.getServiceByIntegrationKey(KEY)).id, SERVICE),
  getServicesByIds: async () => assert.deepEqual((await api.getServicesByIds([DATABASE])).map((found) => found.name), ['database']),
  getIncidents: async () => assert.equal((await api.getIncidents(SERVICE)).length, 1),
  async getServiceMetrics() {
    const [metrics] = await api.getServiceMetrics(SERVICE);
    assert.deepEqual([metrics.total_incident_count, metrics.total_high_urgency_incidents], [1, 1]);
    assert.equal(typeof metrics.total_interruptions, 'number');
  },
  async addServiceRelationsToService() {
    await api.addServiceRelationsToService(dependency);
    assert.deepEqual(await supporters(), [DATABASE]);
  },
  async removeServiceRelationsFromService() {
    await api.removeServiceRelationsFromService(dependency);
    assert.deepEqual(await supporters(), []);
  },
  async createServiceIntegration() {
    assert.match(await api.createServiceIntegration({ serviceId: SERVICE, vendorId: 'PRO19CT' }), /^\w{32}$/);
    assert.ok((await api.getServiceById(SERVICE)).integrations.some((integration) => integration.vendor?.id === 'PRO19CT'));
  },
};

async function main() {
  api.loadPagerDutyEndpointsFromConfig(config, logger);
  await loadAuthConfig(config, logger);
  for (const [name, call] of Object.entries(calls)) {
    const error = await call().then(() => '', (thrown) => String(thrown).replace(/\s+/g, ' '));
    console.log(`${name}\t${error}`);
  }
}

main();
