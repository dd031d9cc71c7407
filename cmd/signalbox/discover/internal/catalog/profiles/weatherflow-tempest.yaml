name: WeatherFlow Tempest
match: '"type" ?: ?"(obs_st|rapid_wind)"'
values:
  - field: obs
    positions: time, wind_lull m/s, wind m/s, wind_gust m/s, wind_direction °, wind_interval s, pressure hPa, temperature °C, humidity %,
      illuminance lx, uv, radiation W/m², rain mm, precipitation_type, lightning_distance km, lightning_count, battery V, report_interval min
  - {field: ob, positions: 'time, wind m/s, wind_direction °'}
examples:
  - message: 'roof/wx {"serial_number":"ST-1","type":"obs_st","obs":[[NOW,0.1,0.2,0.3,144,6,1017.5,-2.#,80.2,328,0.03,3,0,0,0,0,2.41,1]]}'
    row: {temperature: '-2.5'}
  - message: 'roof/wx {"serial_number":"ST-1","type":"rapid_wind","ob":[NOW,2.#,128]}'
    row: {wind: '2.5'}
