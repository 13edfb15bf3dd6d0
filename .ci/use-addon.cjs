// For `npm run test:engine`: without this, the tests would fall back to another engine if the addon did not load.
process.env.FLOTILLA_ENGINE = 'addon';
