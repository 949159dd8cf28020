<configuration>
  <appender name="FILE" class="ch.qos.logback.core.FileAppender">
    <file>@HOME@/system.log</file>
    <encoder><pattern>%-5level [%thread] %date{ISO8601} %logger{0} - %msg%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="FILE"/></root>
</configuration>
