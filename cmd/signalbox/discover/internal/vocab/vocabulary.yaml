# The words by which discover classifies names and values, by concept. concepts.go has a variable for each.
#
# words        alternatives, each a word or a regular expression; <name> includes the words of another entry
# match        whole: the entire name; word: between underscores; last_word: after the last one; default: anywhere
# pattern      instead of match, a regular expression in which WORDS stands for the alternatives
# ignore_case  for names as they were sent; other concepts see them in snake_case

# Quantities in other languages, without accents.
foreign_quantities:
  words: [temperatur, temperatura, temperatuur, teplota, lampotila, homerseklet, sicaklik, temperaturen, feuchte,
    feuchtigkeit, luftfeuchte, luftfeuchtigkeit, humedad, humidade, humidite, umidita, umidade, vochtigheid,
    luchtvochtigheid, wilgotnosc, vlhkost, kosteus, luftfuktighet, fuktighet, luftfugtighed, druck, luftdruck, pression,
    presion, pressione, pressao, luchtdruck, cisnienie, paine, lufttryck, lufttrykk, leistung, puissance, potencia,
    potenza, vermogen, vykon, teho, effekt, energie, energia, energi, verbrauch, consommation, consumo, verbruik,
    kulutus, forbrukning, spannung, voltaje, voltaggio, tensione, tensao, spanning, napiecie, napeti, jannite, spenning,
    strom, corriente, corrente, courant, stroom, virta, licht, helligkeit, luminosite, luminosidad, luminosidade,
    luminosita, lichtsterkte, valoisuus, ljusstyrka, gewicht, poids, peso, waga, hmotnost, paino, vikt, durchfluss,
    caudal, portata, vazao, debiet, przeplyw, fullstand, fuellstand, niva, nivel, nivello, niveau, pinnankorkeus, vent,
    viento, vento, vitesse, velocidad, velocita, geschwindigkeit, regen, pluie, lluvia, pioggia]

# Words for a device in other languages.
foreign_devices:
  words: [sonde, sonda, capteur, sensore, fuehler, czujnik, geraet, gerat, maschine, anlage, zaehler, appareil,
    dispositif, dispositivo, equipo, equipamento, maquina, macchina, apparaat, urzadzenie, zarizeni, laite, enhet,
    cihaz, perangkat, устройство]

# Kinds of messages.
message_kinds:
  words: ['[nd](birth|death|data)', 'sensors?', 'binary_?sensors?', state, status, info, 'info\d', lwt, documents,
    accepted, delta, desired, reported, request, response, reply, pub, sub, up, uplink, down, downlink, join, ack,
    event, events, telemetry, tele, stat, data, 'data\w*', json, raw, rx, tx, result, log, logs, states, 'updates?',
    error, errors, alarm, alarms, online, availability, available, connection, command, cmd, set, get, config,
    'attributes?', location, position, gnss, gps, health, heartbeat, alive, announce, meta, version, firmware, ip, mac,
    ssid, value, values, reading, readings, 'measurements?', 'metrics?', switch, relay, light, 'climate?', '[ck]lima',
    input, output, outputs, mode, setpoint, button, number, select, text_sensor, cover, fan, lock]

# Things whose state is measured.
stateful_things:
  words: [tur, tuer, fenster, porte, puerta, porta, fenetre, ventana, finestra, deur, raam, ovi, ikkuna, zustand, etat,
    estado, stato, toestand, door, window, contact, tamper, '\w+(attribute|capability)']

# What is measured, or its unit.
quantities:
  words: [temp, temperature, humidity, hum, pressure, press, power, energy, voltage, volt, volts, current, 'amps?',
    ampere, frequency, freq, battery, bat, batt, vcc, vdd, vbat, vdc, soc, soil, moisture, co2, co, no2, so2, o3, nh3,
    h2s, ch4, nox, radon, hcho, tvoc, voc, 'pm\d*', pm2_5, lux, illuminance, brightness, motion, occupancy, presence,
    smoke, gas, water, leak, flow, volume, weight, speed, rpm, torque, vibration, noise, rain, wind, uv, radiation,
    rssi, snr, sinr, 'rsr[pq]', lqi, linkquality, 'lit(er|re)s?', grad, bar, psi, feet, kg, lbs, drehzahl, uptime, kwh,
    'watts?', 'watt_?hours?\w*', celsius, fahrenheit, lat, lon, lng, latitude, longitude, alt, altitude, spd, heading,
    odometer, range, yield, duty, load, passengers, tempc, tempf, humi, humid, hygro, distance, ph, orp, tds, ec,
    salinity, turbidity, conductivity, '[at]w[sad]', sog, stw, cog, heel, depth, gust, spl, amplitude, amperage]

# Which of several values it is.
qualifiers:
  words: [istwert, sollwert, ist, soll, pv, sp, actual, prozent, percent, level, count, counter, total, today,
    yesterday, in, out, min, max, avg, mean, median, average, first, last, setpoint, target, factor, phase, adc, ai, ao,
    di, do, ch, chan, channel, analog, digital, pin, gpio, port, field, rate, tariff, l]

# Its settings and its past.
about_alarm:
  pattern: 'enable|disable|inhibit|mute|silen|test|sound|reset|support|(^|_)(WORDS)(_|$)'
  words: [ok, 'no', not, 'off', 'on', has, set, last, next, past, stored, cleared, suppressed, history, 'ack\w*',
    'arm(ed)?', ready, switch, mode, config, 'settings?', period, clock, light, lamp, q, quality, valid, success]

# Measurements that are never 0.
above_zero:
  words: [baro, co2, heart, spo2, '(^|_)(ph|bpm)(_|$)']

# Devices whose name is also one of a state.
actuator_name:
  ignore_case: true
  match: whole
  words: [switch, relay, light, lamp, lock, cover, fan, door, window, contact, gate, button, garage, heater, cooler,
    pump, valve, plug]

# What a lamp or a blind may leave out while it is off.
actuator_term:
  words: [bright, 'colou?r', dim, position]

age_in_minutes:
  match: last_word
  words: ['age_(min|minute)s?', '(min|minute)s?_(ago|old)']

age_name:
  words: ['(^|_)(ag[eo]|last_seen|last_heard)(_(s|sec|seconds))?$']

age_of_reading:
  pattern: '(^|_)(s|secs?|seconds)_(ago|old|since_(last_)?(report|update|reading|fix|measurement))$|(^|_)(WORDS)_age(_s|_sec|_seconds)?$'
  words: [data, fix, gps, position, reading]

# Fields that say so with yes or 1.
alarm_name:
  pattern: '(^|_)(WORDS)(_(detected|active))?$'
  words: ['alarm\d*', fault, leak, flood, sos, panic, emergency, 'stoe?rung',
    '(pump|motor|fan|breaker|fuse|overload|rcd)_?\d*_tripped', 'over_?(temp(erature)?|heat(ed)?)', 'e_?stop',
    emergency_stop, 'low_?batt?(ery)?', 'batt?(ery)?_?low']

# Topics on which an empty message says that it is over.
alarm_term:
  pattern: '(^|_)(WORDS)s?$'
  words: [alarm, alert, error, fault, warning]

# Those that do with a word or a list.
alarm_text:
  pattern: '(^|_)(WORDS)$|^smoke$'
  words: [alarms, alerts, faults, 'dtcs?', errors, error, fehler, '(err|error|fault|alarm)_?(code|text|msg|message)',
    alarm_status, '(fault|leak|leakage|flood|smoke)_(state|status)']

any_beacon_term:
  match: whole
  words: [id, name, 'mac.*', adv_type, 'tx_?power', distance, manufacturerdata, 'servicedata.*']

# Fields that name a measurement as well as a device.
any_label:
  match: whole
  words: [name, 'sensor(_name)?', addr, address, node_id, idx, tag_id, friendly_name]

# Parts and settings that most plants have, with the same measurements as their others.
any_plant_term:
  ignore_case: true
  match: whole
  words: [battery, 'batt?', load, pv, soil, '(set|soll|ist|actual|target|sp).*', 'l\d']

# Topics and fields that a bridge has as well as a device, and each kind of message.
any_sender_term:
  match: whole
  words: [availability, available, online, connected, lwt, status, version, uptime, id, serial, name, location, model,
    type]

# Names of what may hold any measurement.
any_value:
  words: ['(^|_)(value|val|result)$', '^(value|val)_\pL+$', '^v[sbd]$']

# Names of lists that say nothing about their numbers.
any_values:
  ignore_case: true
  match: whole
  words: ['s?values?', 'datas?', payload, bytes]

appliance_word:
  match: whole
  words: [freezer, fridge, cooler, tank, pump, inverter, charger]

area_name:
  ignore_case: true
  match: whole
  words: [zone, route, floor, building, area, hall, site]

# Words that say which of several values of one device it is.
aspects:
  match: word
  words: [charge, discharge, 'import(ed)?', 'export(ed)?', delivered, returned, consumed, consumption, produced, over,
    under, high, low, min, max, actual, current, target, set, setpoint, grid, load, battery, pv, daily, total, today]

# Those that are often as high as they can be.
at_its_end:
  words: [bright, 'bri$', dim, pwm, duty, level, light, ldr, adc, analog, raw, soil, moist, pos, fan,
    '(^|_)(red|green|blue|white|[rgbw])$']

# Percents that cannot be too high.
battery_charge:
  match: last_word
  words: [soc, 'battery(_level|_pct|_percent(age)?)?']

# Say which registers a message has.
block_start:
  match: whole
  words: [start, fc, 'func(tion)?(_code)?', '((start(ing)?|first|base|reg(ister)?)_?)?(addr(ess)?|reg(ister)?)']

block_term:
  ignore_case: true
  pattern: '(WORDS)\[0\]$'
  words: ['reg(ister)?s', data, 'values?', words, coils]

both_ways:
  words: ['(batt?(ery)?|grid)_(power|current)$']

# Levels below which a program speaks of itself.
bridge_term:
  ignore_case: true
  pattern: '^[_$]|^(WORDS)$'
  words: [system, sys, service, daemon, device, gateways, 'diagnostics?', discovery, connected, will, ping, debug,
    summary, stats, 'last_?(seen|updated?)']

broken_wire:
  match: whole
  words: ['open_?circuit', '(wire|sensor|probe)_?(break|broken)', '(sensor|probe|tc)_(open|disconnected)']

# Names that end with what a detector or a meter is there for: hall_motion, cold_water.
by_purpose:
  pattern: '._(WORDS)$'
  words: [door, window, gate, contact, motion, presence, occupancy, smoke, leak, water, gas, light, fan, pump]

by_sender:
  ignore_case: true
  words: ['sen[dt]', transmit, publi, upload]

by_switch:
  words: [lux, illum, lumin, licht, hellig, radiation, noise, vibration, torque, distance, occupancy, passengers,
    heading, bat]

calculates:
  pattern: '[\w)] *[-+*/%]+ *[\d(x]|\| *(WORDS)|\babs\b'
  words: [add, hex, log, sqrt, bitwise]

# Names of times, and of nothing else.
called_time:
  match: last_word
  words: [time, timestamp, date, datetime]

cell_term:
  words: [bat, cell, vdd, vcc]

# Levels that say how, or in which direction, something is sent.
channels:
  ignore_case: true
  match: whole
  words: [set, get, cmd, cmnd, 'commands?', hex, text, json, xml, csv, raw, ascii]

# Names of the sorts that a list counts.
class_name:
  match: last_word
  words: [class, category, klasse]

# Names of codes.
code_term:
  match: last_word
  words: [status, state, mode, 'flags?', 'tarr?iff?', 'priority(_level)?']

# Levels below which stands what is measured, and not who measures it.
collection:
  ignore_case: true
  match: whole
  words: ['measurements?', 'metrics?', 'values?', 'readings?', 'alarms?', 'errors?', 'modes?', data, 'stat(e|us)', info,
    'attributes?', config, 'settings?', 'set(points?)?', 'para(ms?|meters?)?', adc, time, 'count(er)?s?', 'totals?']

comes_to_rest:
  match: last_word
  words: ['flow(_rate)?', power, current, speed, rpm]

# Directions. They have no mean, but a sentinel.
compass_term:
  words: ['(^|_)(heading|course)(_accuracy)?$', '^bearing(_accuracy)?$']

# What else it says where the board is the device.
computer_term:
  pattern: '(^|_)(WORDS)(_|\d|$)'
  words: ['load(_?avg)?', cpu, gpu, usage, mem, ram, swap, disk, fan]

# What a sensor of doors says about itself.
contact_itself_term:
  match: whole
  words: [device_temperature, power_outage_count, trigger_count]

contact_term:
  match: last_word
  words: ['open(ed)?', closed, contact, door, window]

cool_thing:
  pattern: '(^|_)(WORDS)s?(_|$)'
  words: [thermostat, trv, chiller, fridge, freezer]

# And CoolThing are things that are never hotter than boiling water.
cool_word:
  match: word
  words: ['in(side|door|ternal)', 'out(side|door)', room, ambient, water, dhw, tank, pool, soil, 'batt?(ery)?', fridge,
    freezer]

# Words for what is measured.
core_quantity:
  ignore_case: true
  match: whole
  words: [temp, temps, temperature, hum, humidity, co2, moisture, pressure, power, energy, voltage, volts, current,
    frequency, flow, speed, weight, '<foreign_quantities>']

# What is counted, numbered or chosen, and what a device says about its own program.
count_or_code:
  pattern: '^(WORDS)s?$'
  words:
    ['\w*(count|counter|cnt|status|state|mode|type|code|version|error|fail|flag|heap|mem|memory|byte|packet|time|index|addr|address|second|minute|hour)',
    day, '\w*(event|seq|serial)no', 'n[or]', num, number, 'seq\w*', '(\w|msg)?id', idx, err, crc, utc, epoch, ms, sec,
    year, '\w*ram', '(tcp|udp)?port', channel, band, size, length, width, height, interval, duration, in, out, '[rt]x',
    enter, exit, entries, people, person, passenger, occupancy, capacity, 'availab\w+', occupied, free, connected,
    message, pulse, cycle, start, 'n?sat', satellite, earfcn, pcid, rev, revision, cmd, reason, method, q, quality,
    '[lt]ac', mcc, mnc, linkquality, sq, csq, dr, sf]

count_word:
  ignore_case: true
  match: word
  words: [count, counter, cnt, seq, seqno, sequence, passengers, people, persons, boarded, alighted]

# Names of objects with a count for each kind of thing.
counts_term:
  match: last_word
  words: ['counts?', occupancy, people, persons, vehicles, objects, classes]

# Names of how far something has come. The phases of the mains have short names.
course_term:
  pattern: '^((WORDS)_)?phase$'
  words: ['life_?cycle', cycle, process, program, wash, charge]

# Words for what holds anything.
data_term:
  ignore_case: true
  match: whole
  words: ['datas?', metadata, values, list, params, parameters, properties, attributes, channels, message, envelope,
    payload, fields, items, tags, quantities, characteristics, general, info, status, state]

day_name:
  words: ['^(gps_|utc_)?(date|datum|fecha)$']

# Numbers that say where the point of others stands.
decimals_name:
  match: last_word
  words: [decimals, 'decimal_(places|point)']

degrees_term:
  ignore_case: true
  match: whole
  words: ['°?[CF]', 'deg_?[CF]', celsius, fahrenheit]

detection_term:
  words: ['(^|_)(bounding_?box|bbox|confidence$)']

# Names of devices that end as those of other things do.
device_key:
  pattern: '(^|_)(WORDS)_?(token|key|code|num|number|label)$'
  words: [device, dev, sensor, node, asset, machine, meter]

# Names of what stays with a device, whatever it is.
device_own_id:
  pattern: '(^|_)(WORDS)_?(id|no|nr|number)?(_\d)?$'
  words: [device, dev, sensor, node, meter, machine, asset, thing, serial, sn, mac, imei, eui, uuid, name, addr,
    address, unit, hardware, chip]

# Names of devices and their numbers.
device_word:
  pattern: '(^|_)(WORDS)(_?(no|nr|ref|numb?|number|nummer))?$|设备(编号|号|名称)?$'
  words: ['(device|sensor|node|meter|chip|esp\d+)?id', idx, eid, sid, vid, 'id_?str(ing)?', uid, uuid, eui, 'd?mac',
    'mac_?addr(ess)?', 'serial(_?(no|num|number))?', 'mac_(wifi|ble|eth|lan)', sn, imei, mmsi, 'device(_?name)?', dev,
    'sensor(_?name)?', node, tag, 'friendly_?name', name, vehicle, veh, 'host(name)?', meter, vin, asset, thing, probe,
    station, machine, appliance, board, '<foreign_devices>', bike, scooter, bus, tram, train, pump, tank, inverter,
    charger, freezer, fridge, truck, car, ship, lift, elevator, 'unit_?id', 'add?r', address, variable, bay, plate, epc,
    identity, identifier]

# Numbers that nobody sets a limit for.
diagnostic:
  words: [rssi, snr, lqi, linkquality, link_quality, uptime, up_time, heap, memory, version, interval, size, total,
    today, yesterday, altitude, gateways]

# Directions: of each event, or of two counters.
direction:
  ignore_case: true
  match: whole
  words: [in, out, enter, entry, exit, leave, up, down]

door_name:
  pattern: '^(door|gate|entrance|tuer|tur)(_?(WORDS))?$'
  words: [id, 'no', nr, num, number, index, idx, name, ref]

# What acts on them, and may rest.
dosing_term:
  words: [pump, output, 'dos(e|ing)', valve]

driving_term:
  words: [coolant, engine, rpm, odometer]

# Those that pass 0.
either_sign:
  words: [pow, watt, curr, amp, delay, floor, deck, offset, diff, delta, deviation, trend, angle, acc, gyr, pitch, roll,
    tilt, dir, gain, '(^|_)[pqixyz]\d?$']

# What a device says about its own board and its cell.
electronics_term:
  pattern: '^(cpu|chip|board|pcb|mcu|esp32)_?temp(erature)?(_c)?$|^(WORDS)$'
  words: [akku, bateria, batterie, batteria, batterij, batteri, pile]

# Names that end with a unit in words.
ends_in_unit:
  match: last_word
  words: ['percent(age)?', seconds, minutes, hours, km, miles]

# Names of what happened, and why.
event_attribute:
  match: last_word
  words: [type, kind, action, trigger, cause, previous, prev, old, direction, 'colou?r', cmd, command, method, result,
    source]

# Times of something that has happened to a device.
event_term:
  words: [changed, connected, _detected, opened, closed, motion, alarm, tamper, release]

# The name of a number without that of its power of ten: power of power_sf.
exponent_of:
  match: whole
  words: ['?:(.+)_(?:sf|scale|scaler|scale_?factor|exponent)', scaler, exponent]

# Ratios of transformers, and what a pulse or a step is worth.
factor_name:
  pattern: '^(factor|gain|coeff(icient)?)$|(^|_)([cpv]t_?(ratio|rate|factor)|(WORDS)_?(factor|weight|constant))$'
  words: [pulse, meter, k, correction, conversion, 'multipl\w+']

# Say that nothing was measured. A machine with a fault may measure a true 0.
failed_word:
  ignore_case: true
  words: ['^bad', defect, lost, missing, stale, invalid, 'time[d_ -]*out', offline, disconn,
    'no[_ -]?(sensor|data|signal|fix|response|probe)', 'not[_ -]?(avail|conn)', '(open|short)(ed)?[_ -]?(circuit|loop)']

# What a device writes in place of a number that it does not have.
failure:
  ignore_case: true
  pattern: '^[^\pL\d]*([-*#?_][^\pL\d]*[-*#?_]°?\pL{0,3}|[?#]|(\w+[ _])?(WORDS))\W*$'
  words: ['err(or|eur|o|ore)?', fehler, 'fail(ed|ure)?', fault, invalid, 'time ?out', offline, disconnected, missing,
    'no[ _]?(data|value|sensor|probe|reading)']

failure_term:
  match: last_word
  words: ['err(or)?(_?code)?', 'qc?', quality, reliability, success, '(in)?valid', iv]

# Fields that are null or 0 until they say what is wrong.
fault_name:
  match: whole
  words: [fault, alarm, '(err|error|fault|alarm)_?code']

faults_term:
  ignore_case: true
  pattern: '(WORDS)\W*$'
  words: [errors, alarms, alerts, faults, warnings, 'dtcs?']

first_time:
  ignore_case: true
  pattern: '(WORDS)[\w'']*\]?$'
  words: [start, begin, first, from]

# The sentences that it reads, and those that only describe satellites.
fix_term:
  pattern: '^\$..(WORDS)'
  words: [RMC, GGA, VTG, GSA, GSV]

# Fields that may say how a reading went. Of those in FailureTerm it is all that they say.
flag_name:
  pattern: '(^|_)(WORDS)(_\d)?$'
  words: [stat, status, sts, 'flags?', fault, 'fail(ed|ure)?', result, code, ok, good, comm, online, connected,
    'initiali[sz]ed', enabled, present, available, fix, 'sat\w*']

# Places in one machine that something flows through.
flow_term:
  pattern: '^(WORDS)(_(air|water|fan))?$'
  words: [outdoor, fresh, supply, extract, exhaust, return, inlet, outlet, intake]

frequency:
  pattern: '(WORDS)$'
  words: [freq, frequency, frequenz, frequentie, hz]

gateway_name:
  ignore_case: true
  pattern: '^(WORDS)'
  words: [gw, gateway, hub, bridge, scanner]

# Names that a message may have as well as a device.
generic_id:
  pattern: '^(WORDS)(_\d)?$'
  words: [id, uid, uuid, tag]

# Names that may be said of many things.
generic_property:
  ignore_case: true
  match: whole
  words: [available, remaining, rate, size, level, load, capacity, active, enabled, position, progress]

generic_value:
  ignore_case: true
  match: whole
  words: [value, val, v, d, state, reading, data, wert, messwert, valor, valeur, valore, waarde, arvo]

# Names of ids in one word: kerbsideid, objectno.
glued_id:
  pattern: '(^|_)\pL{3,}(WORDS)$'
  words: ['[^aeiou]id', eid, uid, '[^aeiou]no']

# Words that only a will says.
gone_word:
  ignore_case: true
  match: whole
  words: [offline, disconnected, dead, lwt, 'connection[_ ]?(lost|broken)']

# Things whose quality is what is measured: a bad one is a reading, too.
graded_quantity:
  ignore_case: true
  words: [air, aqi, iaq, radon, co2, voc, 'pm_?\d', water, signal, 'quality/']

# Settings of which on and off are seldom all: auto, restore.
has_more_states:
  pattern: '(WORDS)(_l?\d)?$'
  words: [mode, 'behaviou?r', memory, preset, action, effect, profile, program]

# Words below which stand the values of one device.
has_several:
  ignore_case: true
  match: whole
  words: [gps, gnss, actual]

heads_term:
  match: word
  words: [count, occupancy, people, 'persons?', passengers, vehicles]

# Such ages. Without a unit one may be that of a flock.
heard_ago:
  pattern: '^((data|reading|value|sensor)_)?age_(s|secs?|seconds|ms)$|^(secs?|seconds)_(ago|old|since_(last_)?(WORDS))$'
  words: [report, reading, measurement, seen]

# Such times. That of an update may be the last change.
heard_at:
  pattern: '^last_?(WORDS)(_(at|time|ts))?$|^fix_time$'
  words: [seen, heard, contact, 'read(ing)?']

hemisphere_term:
  words: ['(^|_)(n_?s|e_?w)(_|$)', hemi, '(lat|lo?ng?)(itude)?_?(dir|ref|ind)']

hot_word:
  pattern: '(^|_)(WORDS)(_|$)|colo|abgas'
  words: ['ovens?', 'kilns?', 'furnaces?', 'grills?', 'fryers?', 'nozzles?', 'extruders?', 'hotends?', exhaust, flue,
    'fumes?', 'colou?r', ct]

# Counts, amounts and running times: num_veh.
how_many_of:
  pattern: '^(WORDS)_|(^|_)(amount|price|repeats|consumption|production|hours)$|^seconds?$|(^|_)(timer|elapsed)(_|$)'
  words: [num, nb, no_of, number_of, total, count, lowest, highest]

humidity:
  words: ['(^|_)(hum|humid|rh)\d*$', 'humi\d*$', '(humidity|feuchte)(_value)?$', '(^|[^壤])湿度', влажность]

id_word:
  ignore_case: true
  pattern: '(^|_)(WORDS)(_\d)?$|编号$'
  words: [id, 'id_?str(ing)?', identifier, ids, idx, uuid, guid, mac, eui, imei, imsi, iccid, serial, sn, address, addr,
    mmsi, version, firmware, revision, code, number, phone, zip, card, plate, barcode, ticket, account]

ignition:
  match: last_word
  words: ['ignition(_on|_state|_status)?', ign, engine_on]

ill_name:
  match: last_word
  words: [stale, invalid, offline, fault, failed, failure, open_circuit, short_circuit, wire_break]

# Names of what people read in percent, and that is seldom below 1.
in_percent:
  words: ['(^|_)(soc|humidity|batt?(ery)?_(level|pct|percent(age)?))$', '^battery$', '_percentage$']

# Units in which thousands are more usual than three decimals.
in_thousands:
  words: [kg, g, W, Wh, l, L, ppm, lx, lux, hPa, mbar, Pa, rpm, km, mm]

# Measurements that nearly all devices send as they are, and units.
in_whole_units:
  match: whole
  words: ['w?e?co', 't?voc', lux, illuminance, luminosity, brightness, light, rpm, pm, 'i?aqi?', signal, '\w?rssi',
    'rsr[pq]', snr, 'batt?', battery, pct, percent, percentage, 'pp[mb]', 'k?wh?', lqi, '[cm]m', ml, g, 'dbm?',
    '[hk]pa', mbar, km, feet, 'm[va]', s, deg, gal]

# Names of the time between the numbers of a list.
interval_name:
  pattern: '^(sample_?|sampling_?|log_?|measurement_?)?(interval|period|step|dt)(_?(WORDS))?$'
  words: [s, sec, ms, seconds]

# Names of strings that may look like a number with a unit: line 13A.
is_label:
  match: last_word
  words: [name, line, route, platform, version, fw, firmware, model]

# Names of fields that say which device it is.
key_name:
  match: whole
  words: [id, idx, 'device(_?(id|name|eui))?', 'var(iable)?', 'dev(_?(id|eui))?', 'mac(_?addr(ess)?)?',
    'serial(_?(no|number))?', sn, imei, 'sensor(_?(id|name))?', 'node(_?id)?', 'tag(_?id)?', 'unit_?id', name,
    'vehicle(_?id)?', veh, 'host(name)?', 'meter(_?(id|no))?', mmsi, 'asset(_?id)?', thing, probe, 'addr(ess)?', uid,
    eui, 'station(_?id)?', 'machine(_?id)?', channel, port, line, phase, zone, room, location, slot, socket,
    '(gateway|gw)(_?(id|eui|mac))?', 'param(eter)?', metric, quantity, measurand, key, label, path, 'friendly_?name']

# Fields that say what the one value of a message is.
kind_key:
  ignore_case: true
  match: whole
  words: [type, kind, topic]

kind_name:
  ignore_case: true
  match: whole
  words: [device, node, gateway, room, vehicle, bus, machine, station, meter, line, customer, tenant, application,
    sensor, tank, pump, inverter, charger, car, truck, ship, freezer, fridge, unit]

# Names of what is measured.
kind_word:
  pattern: '(^|_)(WORDS)(_?(id|name))?$'
  words: [type, kind, topic, path, 'param(eter)?', metric, quantity, measurand, measurement, key, label, code, obis,
    'data_?tag', field, prop, property, datapoint, characteristic, attribute, signal, register]

known_word:
  ignore_case: true
  match: whole
  words: ['<message_kinds>',
    '(\w+_)?(<foreign_quantities>|<stateful_things>|<quantities>|<qualifiers>)s?(_?[a-z]?\d{1,3}|(_\d)?_[a-z]{1,2}|_(in|out|ext|int|min|max|avg|mean|set|act|day|week|year|tot|sum|raw|pct|abs|rel|now|cur|val|high|low))?(_\d+)?']

label_name:
  pattern: '^((WORDS)_?)?(name|label|alias)$'
  words: [device, dev, sensor, node, probe, friendly, display, host]

# Times that run only while people are there.
last_event:
  ignore_case: true
  words: ['(motion|presence|button)[._]last', 'last_?(motion|presence|press(ed)?$)']

# Times that stand still with their device. Their age is what shows that it is gone.
last_time_term:
  ignore_case: true
  words: [seen, last, updated, changed]

lasting_id:
  pattern: '^((device|dev|sensor|node|probe|chip)_?)?(WORDS)$'
  words: [id, eui, uuid, 'mac(_?addr(ess)?)?', 'serial(_?(no|number))?', sn, imei]

# Other words that end so.
like_id:
  pattern: '(WORDS)$'
  words: [humid, valid, liquid, fluid, solid, grid, hybrid, rapid, acid, ssid, oxid]

# Other names of the one for all.
like_valid:
  pattern: '^(is_?)?((WORDS)_?(ok|valid)|(gps_)?stale|(gps_|has_)?fix|gps_(ok|valid|status))$'
  words: [sensor, probe, data, read]

limit_term:
  pattern: '(^|_)(WORDS)_'
  words: [max, min, installed, nominal, rated]

link_name:
  pattern: '^(WORDS)?(online|connected|available)$'
  words: [is_, device_, sensor_, probe_, modbus_]

# Ids that one device changes.
link_term:
  pattern: '(^|_)(WORDS)_'
  words: [ip, src, dst, session, apdu, server, max, min, state]

# Numbers that only this radio has, and that of ships. They send each message on another channel.
lo_ra_term:
  ignore_case: true
  pattern: '"(WORDS)"'
  words: ['sp_?fact', 'spread\w*', 'f_?cnt\w*', datr, mmsi]

loop_current:
  pattern: '^((WORDS)_)*m_?a$|^loop_current$'
  words: [loop, raw, input, 'ai\d?', signal, current]

loop_term:
  words: [level, depth, pressure, flow]

# Columns that say what a machine does.
machine_state:
  match: last_word
  words: [state, status, zustand]

machine_term:
  words: [coolant, engine, motor, oil, exhaust, rpm, speed, 'fuel($|[^l]|lev)', flow, current, power]

# Things that may be the device, or a part of it with a state: boiler b7, fan step1.
machine_word:
  pattern: '(^|_)(WORDS)(_name)?$'
  words: [boiler, oven, press, turbine, compressor, valve, motor, engine, robot, crane, cabin, gate, lamp, light,
    camera, printer, fan, chiller, reactor, mixer, silo, well, hive, mower, drone, scooter, bike, wagon, coach,
    container, trailer, rack, cabinet]

# Numbered parts of a meter or an inverter.
mains_term:
  match: last_word
  words: [l, p, u, i, v, t, phase, 'tariff?', pv, 'mppt?', string, dc, cell, pm]

# Those that may be on while all is well.
may_be_armed:
  words: [alarm, stop, fault, error, failure, emergency, 'gas$', 'fire$', overflow]

# Numbers that use their whole register.
may_be_full:
  words: [bright, dim, pwm, duty, light, lux, illum, adc, analog, raw, mask, bits, 'puts?$', hue, satur,
    '(^|_)(pos(ition)?|valve|fan(_speed)?|relays?|word|red|green|blue|white)$', '^(to|dst|dest\w*)$']

# Properties that may be the key of equal sensors: the level of a building, the position of a probe.
may_number_parts:
  match: whole
  words: [cpu, signal, level, position, offset, size, direction, angle, elevation]

# What has no value while nothing happens, as in a calm, or while another radio is used.
may_rest:
  words: [wind, gust, 'dir(ection)?$', rain, cog, '(^|_)cop$', progress, remain, 'rsr[pq]', sinr]

# Others with a word for a fault among their values.
may_tell_fault:
  match: whole
  words: [st, sts, stat, health, '((op|operating|operation|run|work)_?)?mode']

# Names that say nothing but: it was measured then.
measured_at:
  pattern: '^(WORDS)(_?(at|on|ts|time|timestamp))?$'
  words: ['measured?', measurement, 'sampled?', observed, observation, reading, recorded, collected, captured, acquired]

# Things of which several values are measured.
measured_thing:
  ignore_case: true
  match: whole
  words: [battery, water, air, gas, wind, rain, soil, door, window, indoor, outdoor, inside, outside, input, output,
    grid, mains, pv, solar, ac, dc]

# Names that only the time of a measurement has.
measured_time:
  ignore_case: true
  pattern: '(WORDS)'
  words: [source, measure, '^(window|period|interval)_?end$', sampl, '^data_?time', '^obs_', '_obs$', '^generat',
    collect, acqui, observ, phenomenon, captur, '^detected$', taken, lectura, leitura, lettura, gemeten, gemessen,
    'mess(zeit|ung)', mesure, medicion, misura, reading, recorded, 'fix_?time']

# Names of what a message is about, when it is a word: TEMP, HUMID.
message_kind:
  pattern: '^(WORDS)(_?(id|type|name|kind))$'
  words: [app, application, message, msg, event, record, packet, frame, report, data]

# Words for a message.
message_term:
  ignore_case: true
  match: whole
  words: [telemetry, 'measurements?', 'readings?', 'report(ed)?', json, 'events?', uplink, meta, main, device, 'v\d+']

# Kinds of messages. Some things are called so, too.
message_word:
  ignore_case: true
  match: whole
  words: ['<message_kinds>']

meter_reading_term:
  words: [total, energy, kwh, odometer, mileage]

# What people set, and that may be normal or eco.
mode_name:
  words: [mode, tarif, profile, preset, program, speed, priority]

# Names of what a device was built as.
model_name:
  pattern: '(^|_)(WORDS)(_?(id|name))?$'
  words: [model, manufacturer, vendor, brand]

moving_term:
  match: last_word
  words: [x, lat, latitude, distance]

# Alarms for which a wrong "over" is worse than none.
must_be_ended:
  words: [leak, flood, water, smoke, gas, fire, monoxide, sos, panic, emergency, stop]

# Fields that call something by words.
name_term:
  pattern: '(WORDS)$'
  words: [name, label, title, desc, description, alias, caption]

names_fault:
  pattern: '(^|_)(error|fault)(_(WORDS))?$'
  words: [code, text, msg, message]

neutral_level:
  ignore_case: true
  match: whole
  words: ['sensors?', binary_sensor, text_sensor, state, '((int|bool|double|float|string)_?)?value', values, raw,
    reading, data, 'metrics?', get, status, '']

# Measurements that cannot be below zero.
never_negative:
  match: word
  words: [pct, 'percent(age)?', soc, 'batt?(ery)?', mileage, odometer, distance, speed, co2, 'pm_?\d+', lux,
    illuminance, fuel, count, rain, hum, humidity, consumption]

# Those of these names that no room has.
never_place:
  ignore_case: true
  match: whole
  words: ['alerts?', attributes, 'commands?', config, diag, 'events?', heartbeat, metrics, notify, properties, readings,
    realtime, settings, state, stats, status, telemetry]

never_signed:
  words: [energy, 'wh$', volume, odo, mileage, hours, lux, light, heap, rpm]

# Measurements that do not fall to 0 from one reading to the next.
never_zero:
  words: [temp, hum, baro, co2, heart, spo2, '(^|_)(ph|bpm|soc|energy_total|total_energy|odometer)(_|$)', '^total$']

# Names of strings that change, and measure nothing.
no_reading:
  pattern: '(^|_)(WORDS)(_\d)?$'
  words: ['\w*id', token, nonce, sign, signature, hash, crc, checksum, mic, 'encrypted\w*', url, uri, link, path,
    'file(_?name)?', topic, key, '\w*up_?time\w*']

# Numbers of which a mean says nothing.
not_averaged:
  match: word
  words: [lat, latitude, lon, lng, long, longitude, hdg, heading, bearing, course, id, seq, seqno, port, fcnt, f_cnt,
    f_port, channel, counter, epoch, ts, tst, time, timestamp, code, version, type, jrn,
    '(line|route|stop|point|direction|journey|block|operator)_ref', place, frequency_plan, dr, spreading_factor]

# Fields and words that mark a message whose value is not the present one.
not_of_now:
  ignore_case: true
  pattern: '^(is_)?(WORDS)$'
  words: [ack, buffered, history, 'historic(al)?', 'replay(ed)?', backlog, forecast, set, write]

# Temperatures that are set, calculated, or of the electronics.
not_probe:
  pattern: 'set|target|(^|_)(WORDS)(_|$)'
  words: [min, max, avg, mean, dew, feels, chill, apparent, index, delta, diff, offset, limit, cpu, chip, board, esp32,
    f, fahrenheit]

# Numbered places of a device, which measure several things each.
numbered_part:
  ignore_case: true
  pattern: '^(WORDS)_?\d{1,3}$'
  words: [chan, channel, ch, port, input, output, out, in, relay, phase, line, l, string, switch, field]

# Reasons for which a device sends the same values.
occasion:
  pattern: '^((value|status|state|data|on)_?)?(WORDS)$'
  words: [state, status, event, 'changed?', update, periodic, cyclic, timer, interval, report, poll, init, initial,
    startup, boot, full, delta, snapshot]

occasion_term:
  match: word
  words: ['attributes?', 'meta(data)?', 'config(uration)?', shadow, 'events?', 'alarms?', 'alerts?', 'logs?', ota,
    reply, response, ack, result]

# Names of how far a row is from the time of its message.
offset_name:
  pattern: '^(WORDS)(_?(s|sec|seconds|(ms)))?$'
  words: [dt, offset, delta, delta_t, 'time_?offset', '(age|ago)']

# Those that are 0 while something is off.
often_zero:
  words: [pow, watt, curr, amp, volt, speed, rpm, flow, freq, hz, load, count, rain, wind, energy, kw, time, dur, pct,
    percent, level, bright, pwm, duty, '(^|_)[pqiuvwa]\d?$']

on_the_way:
  pattern: '^((next|last|current|bus|tram)_)?(stop|stop_point|station|haltestelle|route|line|linie|trip|journey)(_?(WORDS))?$'
  words: [id, 'no', nr, code, number, name, ref, seq, sequence]

# Numbered values that are never devices.
one_device_term:
  pattern: '^(WORDS)_?\d*$'
  words: [value, 'cell_?v', switch, relay, input, output]

# Levels below which stand the values of one part of a device: hvacInfo.
one_thing_term:
  pattern: '[a-z](WORDS)$'
  words: [Info, Status, State, Settings, _info, _status, _state, _settings]

# Fields that are the same in all elements only while all is well.
one_value_term:
  pattern: '^(WORDS)(_?code)?$'
  words: [err, error, fault, q, quality, status, valid]

# Times that say when something else was.
other_event_time:
  ignore_case: true
  pattern: '(WORDS)'
  words: [start, boot, since, until, expir, install, valid, next, begin, '(^|[^a-z])end_', first, commission, birth,
    reset, previous, uptime, 'up_?time', complet, finish, remain, sync, '(^|_)(on|run|power|work)_?time',
    'last_?(activ|success|fail|err|(self_?)?test|calib|service|maint)', '(^|_)from$']

other_headings:
  match: last_word
  words: [sensors, measurements, metrics, keys, variables]

# Things that hold something else than the measurement of the same name.
other_sense:
  ignore_case: true
  match: whole
  words: ['errors?', 'faults?', 'alarms?', 'warnings?', 'limits?', 'thresholds?', 'targets?', 'setpoints?', set,
    desired, 'offsets?', min, max, old, prev, previous, forecast, delta, total, today, yesterday]

# What that format would leave out: JSON, a sentence of another instrument, and the name of a vehicle behind the last
# field.
other_sentence:
  words: ['(?m)^([!{]|\$[^GBP]|\$..(RMC(,[^,\n]*){11,}|GGA(,[^,\n]*){14,}),\w\w)']

own_link:
  pattern: '(^|_)online$|^(WORDS)?connected$'
  words: [is_, device_, sensor_, node_]

own_name:
  pattern: '(^|_)(WORDS)_?name$'
  words: [device, sensor, friendly, asset, vehicle, machine]

# Fields that may hold what people call a device, and also something else.
own_name_term:
  match: whole
  words: [src, source, sender, origin, unit, client, place, loc, alias, label, title]

# What a device may be there for, while its temperature only comes along.
own_probe:
  pattern: '(^|_)(WORDS)$|^((water|tank|fill)_)?level$'
  words: [moisture, co2, ph, oxygen, ammonia, nh3, chlorine, weight]

# Names that say in which unit their numbers are, or that they are not measured in one.
own_scale:
  pattern: '(^|_)(WORDS)(_|$)|milli'
  words: ['m_?[va]', k, kelvin, f, pa, raw, adc, count, id, status, q, quality, code, err, error, hours, time, ts,
    timestamp]

panels_term:
  words: ['(^|_)(pv|solar|mppt)\d*_?power', '^[pu]dc_?\d$']

# Names of numbers that tell the parts of a device apart. A probe alone may be its reading, and ch the central heating.
part_number:
  pattern: '^(WORDS)(_?(id|no|nr|number))?$|^(ch|probe|circuit|connector)_?(id|no|nr|number)$'
  words: [chan, channel, slot, slave, compartment]

# Names of lists whose numbers are all of one moment.
parts_term:
  match: word
  words: ['cells?', 'phases?', channels, inputs, outputs, zones, probes, sensors, fft, spectrum, bins, bands]

people_term:
  pattern: '^((WORDS)_)*[a-z]+(_value|_count)?$'
  words: [door, num, count, counts, total, people, 'persons?', 'passengers?', pax, 'adults?', child, children,
    'visitors?']

# Sums of a time.
period_term:
  match: word
  words: [daily, monthly, yearly, today, yesterday]

# People, who use a device or are measured by it.
person_word:
  pattern: '^(WORDS)(_?(id|name))?$'
  words: [user, driver, person, rider, patient, customer, card]

# Such parts if there are three.
phases_term:
  words: [volt, current, amp]

# Names of numbers that somebody dials.
phone_word:
  match: word
  words: ['calle[rde]+', msisdn, tel]

place_name:
  ignore_case: true
  pattern: '(WORDS)'
  words: [lat, gps, loc, pos, coord, geo]

# Names of parts of a device, and of places.
place_word:
  pattern: '(^|_)(WORDS)(_?(id|no|nr|number|name))?$'
  words: [channel, gpio, pin, chan, 'chn?', port, line, phase, zone, room, row, location, slot, socket, slave, input,
    output, circuit, string, module, pack, cell, compartment, loop, building, site, hall, garage, store, shop, farm,
    outlet, relay, index, instance, endpoint, partition]

# The registers of a controller.
point_name:
  ignore_case: true
  pattern: '^(WORDS)[_-]?\d+$'
  words: ['reg(ister)?', coil, holding, hr, ir]

# Names of what one device has many of, each with a value.
point_word:
  pattern: '(^|_)(WORDS)(_?(id|name|key|code))?$'
  words: ['tag_?(name|path)', 'var(iable)?', point, item, control, reg, obis, oid, 'param(eter)?', metric, quantity,
    measurand, measurement, field, prop, property, datapoint, dp, characteristic, attribute, signal, register]

# Degrees: a tenth of one is far for a device.
position:
  pattern: '(^|_)(WORDS)(_i|_e7)?$'
  words: [lat, latitude, lon, lng, long, longitude]

power_supply:
  words: [bat, volt, vdd, vcc, signal]

# Units with their prefix.
prefixed:
  pattern: '^([mkMG]?)(WORDS)$'
  words: [W, Wh, 'VAh?', 'varh?', V, A, Hz, Pa, bar, g, J]

presence_level:
  ignore_case: true
  pattern: '^\$?(WORDS)$'
  words: [status, state, lwt, will, availability, online, connected, connection]

presence_term:
  pattern: '^((device|connection|link)_)?(state|status)$|^(WORDS)$'
  words: [connection, presence, availability, event]

# Objects that say what was before.
previous_value:
  ignore_case: true
  pattern: '[.''](WORDS)(_\w+|value|state)?[.'']'
  words: [old, before, prev, previous]

# Strings that say what a device is, and not what it measures.
product_info:
  match: last_word
  words: [model, version, firmware, software, hardware, build, serial, name]

# Numbers that a program says about itself or its radio, wherever that stands in their names.
program_term:
  words: [uptime, heap, memory, packets, berry, sleep, load_avg, bandwidth, spreading, data_rate, 'f_?port', wifi, page]

# Kinds of messages, and levels beside devices on which a program speaks of itself or of all of them.
program_words:
  words: [alert, attribute, command, config, configuration, connect, control, diagnostic, diag, disconnect, event,
    heartbeat, history, info, metric, notification, notify, parameter, property, reading, realtime, report, setting,
    state, statistic, stats, status, summary, telemetry, bridge, all, total, sum, system, service, daemon, global,
    broadcast]

# The same for languages that write no blank between the words.
property_end:
  pattern: '(WORDS)$'
  words: [温度, 湿度, 压力, 液位, 水位, 流量, 频率, 电压, 电流, 功率, 电量, 电能, 转速, 速度, 浓度, 重量, 产量, 状态, 运行, 故障, 报警, 圧力, 電圧, 電流, 電力, 状態,
    temperatur, feuchte, druck, leistung, spannung, drehzahl, verbrauch, ertrag, zustand, stunden, menge, dauer,
    sollwert, istwert]

property_term:
  pattern: '^\$(WORDS)$'
  words: [name, type, properties, datatype, unit, format, settable, retained]

# What a device has or is, besides quantityWords. Add yours, unless a room or a machine is called so.
property_words:
  words: [acceleration, accuracy, age, amount, angle, aqi, azimuth, bandwidth, bitrate, bytes, cadence, calories, cap,
    capacity, concentration, consumption, cop, cost, count, cpu, cycle, delay, demand, density, deviation, dewpoint,
    direction, dose, duration, efficiency, elevation, factor, force, fraction, gain, generation, gravity, hysteresis,
    impedance, intensity, interval, irradiance, irradiation, jitter, latency, length, level, limit, loss, luminosity,
    mass, mem, memory, mileage, modulation, offset, packets, percent, percentage, position, precipitation, price,
    progress, pulse, quantity, rainfall, rate, ratio, resistance, runtime, saturation, score, setpoint, signal, size,
    soh, strength, summation, people, threshold, throughput, time, timeout, trend, usage, utilization, velocity,
    visibility, width, windchill, seconds, minutes, hours, days, starts, action, activity, condition, date, description,
    fault, flag, mode, preset, reason, state, status, trouble, version, warning, error, active, alive, armed, available,
    away, busy, charging, closed, connected, detected, disabled, discharging, enabled, failed, idle, locked, moving,
    muted, occupied, offline, online, open, opened, paused, playing, plugged, present, reachable, ready, remaining,
    running, stopped, triggered]

qualifier:
  pattern: '^(WORDS)s?_?\d*$'
  words: ['<qualifiers>', hour, day, week, month, year, daily, monthly, lifetime, import, export]

# Fields that say whether the value beside them is one, as OPC does.
quality_name:
  ignore_case: true
  match: whole
  words: [q, quality, valid, 'is_?valid', success, err, error, 'status_?code']

# Measurements that are named as places in a list are.
quality_term:
  pattern: '(WORDS)_index$'
  words: [iaq, 'aqi?', quality, uv, heat, voc, nox, comfort, 'thsw?', fire, pollen]

# Words for a measurement that are also things which have others.
quantity_or_thing:
  match: whole
  words: [battery, 'batt?', load, water, gas, soil]

# Names that end with what is measured, or with its unit: boilertemperature, waterPressure, heart_bpm.
quantity_suffix:
  ignore_case: true
  pattern: '^([uipq]|pf)$|^\pL*(temperature|temperatur|humidity|pressure|voltage|power|energy|frequency|feuchte|druck|leistung|spannung|speed|phase|current|temp)(_?L?\d{0,2})$|_(WORDS)$|_\d+k?hz$'
  words: [pct, percent, bpm, rpm, ppm, ppb, '[kM]?Wh', '[km]?[VAW]', hz, '[hk]?pa', bar, psi, mm, cm, m3, lpm, kmh,
    'dbm?', lux, ph, kg]

quantity_word:
  pattern: '^(<foreign_quantities>|<quantities>|\w+(WORDS))s?\d*$'
  words: [temperature, humidity, pressure, voltage, power, energy, speed, current, temp]

# Numbers that a gateway adds, and that a device says about itself.
radio_term:
  words: [rssi, snr, batt, '^bat(_|$)', signal, 'tx_?power', freq, 'lat(itude)?$', 'lon(gitude)?$', 'lng$',
    'alt(itude)?$']

radio_word:
  words: [ssi, ssid, wifi, wlan, snr, lqi, linkquality, freq]

raw_word:
  ignore_case: true
  pattern: '(^|_)(WORDS)(_?\d*|_(in|out|hex|raw|string|value))$'
  words: [data, payload, raw, hex, telegram, bytes, text, message, msg, frame, pdin, pdu]

reader_name:
  ignore_case: true
  words: ['^(reader|receiver|repeater)']

receivers_term:
  ignore_case: true
  words: ['rx_?(info|metadata)', gateways, gws, hotspots, 'base_?stations', receivers]

# Things that pass on what others measure.
relay_name:
  pattern: '(^|_)(WORDS)(_?(id|eui|mac|name))?$'
  words: [gateway, gw, hub, bridge, receiver, reader, server, controller, parent, ap, host, hostname]

# Levels on which a device gets answers.
replies:
  ignore_case: true
  words: ['_(reply|ack|response)$']

# Names of one request.
request_term:
  pattern: '^(WORDS)_(code|key)$'
  words: [req, request, msg, trace]

# Places after which people call a device.
room_words:
  words: [attic, barn, basement, bath, bathroom, bedroom, cellar, garage, garden, greenhouse, kitchen, library,
    livingroom, lobby, loft, lounge, office, pantry, porch, roof, shed, studio, study, workshop, north, south, east,
    west]

running_flag:
  match: last_word
  words: ['ignition(_on|_state|_status)?', ign, running, '(engine|motor|pump)_on']

# Numbers that say in which parts others are.
scale_name:
  pattern: '_sf$|(^|_)(WORDS)$'
  words: [scale, scaler, 'scale_?factor', exponent, multiplier, divisor]

# Names of who sent a message: the device, or a program on it.
sender:
  match: whole
  words: [src, source, from, from_value, sender, origin, dst]

# Numbers of a message, or of who sent it.
sender_term:
  pattern: '^(WORDS)_id$'
  words: [message, msg, packet, frame, record, report]

# Times that are not that of the measurement, for sure.
sending_term:
  ignore_case: true
  words: ['sen[dt]', transmit, publi, upload, recei, recv, server, arriv, creat]

# Times at which a message was written or passed on, which may be long after the measurement.
sent_time:
  ignore_case: true
  pattern: '(WORDS)'
  words: [modified, seen, update, '^last_(status|report|comm(unication)?|contact|heard|data|message)_', 'received?',
    receipt, recv, sent, send, envio, invio, verzonden, transmit, publish, queue, gateway, server, arriv, ingest,
    upload, '(^|_)ul_', 'creat(ed?|ion)', processed, '^result_', response, request, publication, '^sys(tem)?_',
    '^[tr]x_', '^pub', '^msg_?time', '^current_?time$']

set_point:
  match: last_word
  words: ['set_?point', target]

# Values that people choose, for sure.
setting_term:
  words: ['set_?point', desired, soll, thresh, hyster, '(^|_)(set|target|limit)(_|$)']

settings_term:
  ignore_case: true
  match: whole
  words: ['settings?', 'config(uration)?', cfg]

# Parts of one device, not names of several.
side_name:
  ignore_case: true
  match: whole
  words: [indoor, outdoor, inside, outside, inner, outer, left, right, port, starboard, front, rear, back, top, bottom,
    upper, lower, highest, lowest, supply, return, cold, hot, warm, active, reactive, apparent, primary, secondary,
    main, aux, wifi, lan, wan, network, system]

sign_term:
  match: last_word
  words: [sign, neg, negative, minus]

# Names of bytes that only say or prove who sent a message, or that have no numbers.
signature_name:
  match: word
  words: [id, image, mic, crc, sign, signature, hash, encrypted]

# Measurements that change little within a minute.
slow_quantity:
  match: word
  words: [level, volume, fill, 'lit(er|re)s', m3, kwh, energy, total, soc]

# Those that do with yes. A number there is mostly a limit or a measurement.
some_alarm_term:
  pattern: '(^|_)(alarms?_|(error|failure|over_?load(ed)?)$)|^(WORDS)(_detected)?$'
  words: [smoke, gas, carbon_monoxide, fire, overflow]

speed_term:
  pattern: '^((WORDS)_)?(speed|spd)(_km_?h|_mph)?$'
  words: [gps, gnss, position, vehicle]

# Messages that have a cause, and no interval. With some platforms, all readings are named as the second ones are.
start_term:
  match: word
  words: [birth, boot, reboot, startup, hello, announce, registration, join, 'info\d']

state_name:
  match: last_word
  words: [state, status, mode]

# Measurements that some devices say in words: motion, low.
state_or_number:
  pattern: '(^|_)(WORDS)s?\d*$'
  words: [motion, occupancy, presence, smoke, gas, water, leak, rain, vibration, power, bat, batt, battery, co, press,
    range, speed, wind, heading]

# Probes in melting ice, and what a controller asks for.
stays_at_zero:
  words: [evap, coil, defrost, demand, request, output, soll]

# What a device has that works at night, too.
stays_awake:
  words: [batt, '(^|_)(soc|bat)(_|$)', load, consum, import, grid_power, house, home, hum, tank, flow]

strict_headings:
  match: last_word
  words: [names, fields, columns, cols, 'headers?', labels]

# Columns that few people look for. They come last.
technical:
  match: word
  words: ['dedup\w*', tenant, application, profile, class, 'correlation\w*', token, 'session\w*', frequency, freq,
    bandwidth, 'spreading\w*', 'code_?rate', modulation, lora, adr, dr, 'f_?cnt', 'f_?port', confirmed, context, uplink,
    join_eui, dev_addr, src, dst, method, firmware, 'fw\w*', version, ssid, bssid, raw, payload, frm_payload, data,
    offset, partition, 'seq\w*', 'schema\w*', heap, freemem, load_avg, 'sleep\w*', qos, message_id, uuid, ip, imsi,
    iccid]

temperature:
  pattern: '(^|_)(temps?|tmp|temperature?s?)\d*(_|$)|(temp|temperatu+r[ae]?|therm)(_?[c\d]+|_act|_set)?$|温度|температура|^t_(WORDS)(_|\d|$)'
  words: [air, 'amb(ient)?', room, cabinet, product, probe, 'evap\w*', 'cond(enser)?', water, supply, return, flow,
    boiler, tank, '(in|out)(door|side|let)']

# Names of the event time, the best first.
time_names:
  ignore_case: true
  match: whole
  words: ['\$?time', now, timestamp, 'time_?stamp', 'event_?time(stamp)?', tst, ts, datetime, 'date_?time', 'date_?utc',
    'measured_?at', 'time_?(created|sent|received|measured|utc|local|iso|unix|ms)', 'sample_?time',
    'time_?of_?(sample|measurement|reading)', '(window|period|interval)_?end', '\$?\w*timestamp', 'device_?time',
    'gps_?time', 'fix_?time', '\w+_ts', 'reported_?at', 'recorded_?at', 'created_?at', 'received_?at', 'recv_?time',
    'gateway_?time', 'last_?seen', '(last_?)?updated', 'last_?update', '\w*_?time', '\w+_date', '\w*_at', dt, t, utc,
    epoch, date, at, bt, t0, when, seen, detected, captured, recorded, '(ts|time|epoch|unix)_?(ms|us|ns|s|sec|millis)',
    seconds, 'unix(_?time)?', '\w*_?stamp', '\w*timestamp\w*', '\w+_(time_?)?(utc|gmt|epoch|unix)',
    '\w+_time_(local|iso)', date_string, date_obs, tme, zeit, zeitstempel, zeitpunkt, datum, aika, aikaleima, hora, ora,
    fecha, 'fecha_?hora', horodatage, tijd, tijdstip]

times_ten:
  words: ['_(?:x(10+)|(tenths|deci)|hundredths|centi)$']

to_device:
  ignore_case: true
  match: whole
  words: [set, cmd, 'commands?']

# Names that change while the device stays.
transient_name:
  pattern: '(^|_)(WORDS)(_?(u?ids?|identifier|no|nr|num|number|count|name|display|text|desc|description|str|string))?$|(^|_)object(_?(u?id|count|name))?$'
  words: [user, actor, action, command, species, scientific, common, clip, image, req, driver, card, order, job, trip,
    journey, session, event, message, msg, request, batch, recipe, product, program, version, firmware, correlation,
    trace, transaction, track, packet, frame, record, block, application, app, tenant, profile, schema, revision, rev,
    seq, seqno, sequence, counter, cnt, fcnt, num, offset, reason, error, fault, alarm, '\w*state', '\w*status',
    messages, text, mode, level, quality, unit, units, uom, unit_of_measurement, client, session, ssid, bssid, ip, dr,
    token, file, sign, signature, hash, hmac, digest, crc, fcs, checksum, nonce, gender, sex]

# Numbers of a radio or a program.
transport_term:
  words: [rssi, 'rsr[pq]', 'link_?quality', 'up_?time', 'air_?time', heap, earfcn, '(^|_)(snr|lqi|c?sq|retries|num)$']

# States that never stand among numbers, as off, ok and a last will do.
two_ways:
  match: whole
  words: ['open(ed)?', 'closed?', '(un)?locked', '(in)?active', running, stopped, occupied, vacant, detected, clear,
    wet, dry, offen, geschlossen, auf, zu]

# Topics that have the unit of the one above them.
unit_below:
  words: ['^(.+)/(\$unit|meta/units)$']

# Units as words: position/feet, speed/feetPerSec.
unit_in_words:
  ignore_case: true
  pattern: '^(WORDS)(_?per_?\w+)?$'
  words: [feet, foot, 'inch(es)?', miles, 'met(er|re)s', 'kilomet(er|re)s', celsius, fahrenheit, kelvin, percent,
    percentage, 'volts?', 'amps?', 'watts?', pounds, 'kilos?', 'lit(er|re)s', gallons, seconds, minutes, hours]

# Columns that say the unit of the value beside them.
unit_name:
  match: last_word
  words: ['units?', uom, 'unit_of_meas(urement)?', einheit, unite, unidad, unidade, unita, eenheid, yksikko]

# Times that stand still while a value is old.
update_term:
  words: [updat, measured, reported, last_seen, timestamp]

# Names of what people set.
user_setting:
  words: [set, 'target$', '^target', limit, thresh, offset, soll, consign, config, open, '(^|_)(min|max|sp)(_|$)',
    alarm, alert, warn, enable, 'active$', '(^|_)(on|is|has|relay|switch|di|do)\d*(_|$)']

vague_level:
  ignore_case: true
  match: whole
  words: [state, status, data, up, event, events, json, 'values?', telemetry, 'messages?', 'readings?', 'v\d+', raw,
    out, in, update, info, log, report, 'measurements?', daten, werte, messwerte, datos, dati, dados, donnees, reported,
    current, live, all, create, post, publish, pub, push, send, get, submit, upload, property]

# Fields that say so of the one that they are called after, or of all.
validity_term:
  words: ['^(?:is_?|data_?|(.+)_)?(valid|available)$']

# Fields that describe a value rather than being one.
value_attribute:
  ignore_case: true
  match: whole
  words: [raw, formatted, 'units?', uom, quality, q, qc, good, min, max, source, src, type, name,
    'node_?(name|location)', '(\w+_)?id', device, sensor, topic, metric, status, s, ack, from, user, lc, valid,
    '(status|quality)_?code', error, 'data_?type', 'tag_?path', 'writ(e)?able']

# Fields that say a value in words.
value_in_words:
  words: ['^(value_)?(text|display|formatted)$']

vehicle:
  ignore_case: true
  pattern: '(^|[_/])(WORDS)([_/\d]|$)'
  words: [veh, 'vehicles?', bus, buses, tram, trams, train, coach, fleet, fahrzeug]

# Names of what a camera or a reader sees pass.
visitor:
  match: last_word
  words: ['plate(_number)?', 'epc(_hex)?', id_hex]

# Things that people show at a door, and that are valid or not.
visitor_term:
  words: [card, badge, ticket, rfid, '(^|_)(uid|pin)$']

voltage:
  pattern: '(volts?|voltage|spannung|(in|out|batt?|pv|ac|dc)_vol)(_?l?\d+)?(_|$)|(^|_)(WORDS)$|._v$|电压'
  words: ['v_?batt?', 'batt?_?v', vdd, vcc, vpv, 'v_cells?', vol]

water_term:
  words: [leak, flood, '(^|_)water(_|$)']

way_in:
  pattern: '(^|_)(WORDS)(_value|_count)?$'
  words: [in, ins, ons, boarded, 'boardings?', boarders, enter, entered, entering, entries, einsteiger]

way_out:
  pattern: '(^|_)(WORDS)(_value|_count)?$'
  words: [out, outs, offs, alighted, 'alightings?', alighters, 'exits?', exited, exiting, leaving, aussteiger]

well_name:
  match: last_word
  words: [ok, valid, healthy, reachable]

# Says that there is no fault.
well_word:
  ignore_case: true
  pattern: '^(WORDS)$|(ok|good) \(0x0+\)$'
  words: [ok, okay, good, normal, valid, healthy, 'no[ _-]?(error|fault)([ _-]detected)?']

where_word:
  match: last_word
  words: [zone, room, area, location, state]

# May be that of several devices.
whereabouts:
  pattern: '^(WORDS)(_name)?$'
  words: [location, room, '(licen[sc]e_?)?plate', standort, raum]

which_of_series:
  ignore_case: true
  pattern: '\d|^(WORDS)'
  words: [old, new, prev, before, after, current, last, latest, first, next]

# Say which of several values of one device it is.
which_words:
  words: [ac, dc, input, output, in, out, import, imported, export, exported, del, delivered, ret, returned, consumed,
    produced, charge, discharge, charged, discharged, forward, reverse, backward, fw, bw, entering, leaving, rx, tx,
    sent, received, upload, download, wired, wireless, heat, cool, int, ext, actual, target, min, minimum, max, maximum,
    avg, average, mean, peak, total, sum, today, yesterday, hourly, daily, weekly, monthly, yearly, hour, day, week,
    month, year, lifetime, now, last, used, free]

# Messages that come only then. A meter is such a one at a charger.
while_working:
  match: whole
  words: ['cycles?', 'shots?', 'sessions?', 'transactions?(_event)?', 'jobs?', 'trips?']

# What a device says there about itself.
will_term:
  pattern: '(^|_)(WORDS)$|^(device|client|clientid)$'
  words: [id, name, ip, mac, version, fw, firmware, reason]

word_time:
  ignore_case: true
  pattern: '\b(WORDS)[a-z]*\b.*\d\d:\d\d'
  words: [jan, feb, mar, apr, may, jun, jul, aug, sep, oct, nov, dec]

# Words for what a vehicle does for a while, at the end of a longer one.
work_term:
  pattern: '(WORDS)(no)?$'
  words: [trip, block, route, journey]

# Names of objects that say nothing about the value in them.
wrapper_name:
  ignore_case: true
  match: whole
  words: [msg, message, parsed, decoded, 'decoded_?payload', payload, object, obj, meas, result, body, d, data, content,
    item, entry, record, 'values?']

# States, and no names of devices.
yes_or_no:
  ignore_case: true
  match: whole
  words: ['on', 'off', 'yes', 'no?', 'y', 'true', 'false']

# Words that distinguish the values of one device, a family per item.
families_of_values:
  words:
    - in out input output incoming outgoing inbound outbound inflow outflow entering leaving entered exited
    -   positive negative pos neg plus minus import export imported exported received recv delivered returned sent
      consumed produced generated bought sold buy sell feedin
    -   supply return flow exhaust extract fresh waste intake inlet outlet suction discharge vorlauf rucklauf ruecklauf
      zuluft abluft fortluft aanvoer retour mandata ritorno
    -   relative absolute rel abs sealevel gauge differential
    -   active reactive apparent real true magnetic
    -   raw filtered calibrated compensated corrected smoothed scaled
    -   actual current target desired reported requested measured calculated nominal rated forecast previous next daily
      hourly weekly monthly yearly
    -   sags swells dips surges
    -   req request resp res response rsp reply ack
    -   processed consumed defective good rejected scrap
    -   gross net tare
    -   roll pitch yaw
    -   peak offpeak shoulder

# The same, but only below a device: elsewhere left and right may be two gates.
families_of_parts:
  words:
    - top middle bottom upper lower
    -   left right front rear fl fr rl rr driver passenger trunk boot bonnet hood frunk tailgate sunroof
    -   dipped main low high
    -   solar pv grid mains battery bat load home house inverter inv charger generator
    -   battery charging climatisation climate fuel engine drivetrain tyres tires adblue oil coolant
    -   heating cooling dhw hotwater defrost
    -   compressor condenser evaporator
    -   cpu gpu ram memory swap disk
    -   accelerometer gyroscope magnetometer barometer accel gyro mag
    -   cyan magenta yellow black

# Names that mean nothing without the name of their object.
generic_names:
  words: ['value', 'val', 'v', 'unit', 'units', 'uom', 'state', 'status', 'name', 'id', 'type', 'time', 'ts',
    'timestamp', 'min', 'max', 'avg', 'mean', 'sum', 'set', 'total', 'count', 'usage', 'percent', 'used', 'free', 'n',
    'x', 'y', 'z', 'last', 'raw', 'raw_data', 'quality', 'data', 'desc', 'description']

# Strings that stand for a missing value.
missing_words:
  words: ['', '-', '--', '---', '*', 'n/a', 'na', 'nan', 'null', 'none', 'unknown', 'unavailable', 'undef', 'nil',
    'inf', '-inf', '+inf', 'infinity']

# States that one thing reports in turn, a group per item.
state_groups:
  words:
    - on off
    - true false
    - yes no
    - open opened closed close shut
    - abierta cerrada abierto cerrado ouvert ferme aperto chiuso
    - success failed failure
    - online offline
    - up down stop stopped idle unreachable lost
    - locked unlocked
    - lock unlock
    - active inactive
    - ok na normal warning alarm fault fail error
    - auf zu
    - offen geschlossen zu
    - an aus
    - connected disconnected
    - home not_home away
    - detected clear
    - occupied free vacant unoccupied busy
    - present absent
    - awake asleep alive dead
    - wet dry
    - st us ol
    - full empty ok low
    - low medium high auto manual eco off
    - opening closing open closed moving stopped jammed
    - new update end begin start stop started stopped finished running idle paused done complete completed
