CREATE STREAM hass_attribute (time TIMESTAMP, entity STRING, attribute STRING, value STRING) OPTIONS (key 'entity, attribute');
