<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0"
         xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance"
         xsi:schemaLocation="http://maven.apache.org/POM/4.0.0 https://maven.apache.org/xsd/maven-4.0.0.xsd">
  <modelVersion>4.0.0</modelVersion>

  <groupId>io.libraft</groupId>
  <artifactId>libraft</artifactId>
  <version>1.0.0-rc.3</version>

  <name>libraft</name>
  <description>Makes a Java program a member of a Raft cluster</description>
  <licenses>
    <license>
      <name>Apache-2.0</name>
      <url>https://www.apache.org/licenses/LICENSE-2.0.txt</url>
    </license>
  </licenses>

  <properties>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <project.build.outputTimestamp>2026-01-01T00:00:00Z</project.build.outputTimestamp>
    <root>${project.basedir}/../..</root>
    <cargo.profile>release</cargo.profile>
    <cargo.output>${root}/target/${cargo.profile}</cargo.output>
    <cc>cc</cc>
    <!-- The JUnit tags to run. By default, only check that the native library works here. -->
    <groups>smoke</groups>
    <output.directory>${root}/target/java</output.directory>
    <!-- Limits the memory of the tests. -->
    <test.arguments>-Xmx512m</test.arguments>
  </properties>

  <dependencies>
    <dependency>
      <groupId>org.junit.jupiter</groupId>
      <artifactId>junit-jupiter</artifactId>
      <version>6.1.3</version>
      <scope>test</scope>
    </dependency>
  </dependencies>

  <build>
    <directory>${output.directory}</directory>
    <resources>
      <resource>
        <directory>${root}</directory>
        <targetPath>META-INF</targetPath>
        <includes>
          <include>LICENSE</include>
          <include>THIRD-PARTY-LICENSES</include>
        </includes>
      </resource>
    </resources>
    <plugins>
      <plugin>
        <groupId>org.codehaus.mojo</groupId>
        <artifactId>exec-maven-plugin</artifactId>
        <version>3.7.0</version>
        <executions>
          <execution>
            <id>cargo</id>
            <phase>generate-resources</phase>
            <goals>
              <goal>exec</goal>
            </goals>
            <configuration>
              <executable>cargo</executable>
              <arguments>
                <argument>build</argument>
                <argument>--locked</argument>
                <argument>--package=libraft-java</argument>
                <argument>--profile=${cargo.profile}</argument>
                <argument>--target-dir=${root}/target</argument>
                <argument>--config=profile.release.package.libraft-java.strip=true</argument>
              </arguments>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-antrun-plugin</artifactId>
        <version>3.2.0</version>
        <executions>
          <!-- Puts the library where NativeLibrary.java looks for it. `make dist` runs this once
               for each platform, and sets rust.target, cargo.output and cc. -->
          <execution>
            <id>native</id>
            <phase>process-resources</phase>
            <goals>
              <goal>run</goal>
            </goals>
            <configuration>
              <target xmlns:if="ant:if">
                <exec executable="rustc" outputproperty="host" logError="true" failonerror="true">
                  <arg value="--print=host-tuple"/>
                </exec>
                <condition property="rust.target" value="x86_64-pc-windows-gnu" else="${host}">
                  <os family="windows"/>
                </condition>
                <property name="to" location="${project.build.outputDirectory}/io/libraft/native/${rust.target}"/>
                <!-- A running program may have the old file loaded, so do not write into it. -->
                <delete dir="${to}"/>
                <copy todir="${to}">
                  <fileset dir="${cargo.output}" includes="liblibraft_java.so liblibraft_java.dylib libraft_java.dll"/>
                </copy>
                <available property="linux" file="${to}/liblibraft_java.so"/>
                <!-- The link depends on the library by a name with its hash. The linker takes that
                     name from name.so. -->
                <sequential if:set="linux">
                  <checksum file="${to}/liblibraft_java.so" algorithm="SHA-256" property="hash"/>
                  <echo file="${to}/liblibraft_java.name" message="liblibraft_java-${hash}.so"/>
                  <exec executable="${cc}" dir="${to}" failonerror="true">
                    <arg file="native/link.c"/>
                    <arg line="-shared -nostdlib -o name.so -Wl,-soname,liblibraft_java-${hash}.so"/>
                  </exec>
                  <exec executable="${cc}" dir="${to}" failonerror="true">
                    <arg file="native/link.c"/>
                    <arg line="-shared -nostdlib -s -o liblibraft_java_link.so -Wl,--no-as-needed name.so"/>
                    <arg line="-Wl,-rpath,$ORIGIN -Wl,-z,noexecstack"/>
                  </exec>
                  <delete file="${to}/name.so"/>
                </sequential>
              </target>
            </configuration>
          </execution>
          <execution>
            <id>delete-test-data</id>
            <phase>test</phase>
            <goals>
              <goal>run</goal>
            </goals>
            <configuration>
              <target>
                <delete dir="${root}/target/java-tests" quiet="true"/>
              </target>
            </configuration>
          </execution>
        </executions>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-clean-plugin</artifactId>
        <version>3.5.0</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-resources-plugin</artifactId>
        <version>3.5.0</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
        <configuration>
          <compilerArgs>
            <arg>-Xlint:all</arg>
            <arg>-Werror</arg>
          </compilerArgs>
          <!-- The tests run on the class path. tests/packages/run uses the module. -->
          <useModulePath>false</useModulePath>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>3.6.1</version>
        <configuration>
          <argLine>${test.arguments} -Xcheck:jni --enable-native-access=ALL-UNNAMED</argLine>
          <useModulePath>false</useModulePath>
          <failIfNoTests>true</failIfNoTests>
          <trimStackTrace>false</trimStackTrace>
          <systemPropertyVariables>
            <java.util.logging.config.file>${project.basedir}/src/test/logging.properties</java.util.logging.config.file>
            <io.libraft.test.root>${root}</io.libraft.test.root>
          </systemPropertyVariables>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-jar-plugin</artifactId>
        <version>3.5.1</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-source-plugin</artifactId>
        <version>3.4.0</version>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-javadoc-plugin</artifactId>
        <version>3.12.0</version>
        <configuration>
          <doclint>all</doclint>
          <failOnWarnings>true</failOnWarnings>
          <!-- Pages by package: editors look for io/libraft/Node.html. -->
          <legacyMode>true</legacyMode>
          <!-- If javadoc finds module-info.java, it puts the pages into a folder of the module. -->
          <sourcepath>${project.basedir}/src/main/java/io</sourcepath>
          <sourceFileExcludes>
            <sourceFileExclude>module-info.java</sourceFileExclude>
          </sourceFileExcludes>
          <!-- The module does not export this package, and its class is hidden. -->
          <additionalOptions>-Xdoclint/package:-io.libraft.internal</additionalOptions>
          <notimestamp>true</notimestamp>
        </configuration>
      </plugin>
      <plugin>
        <groupId>org.apache.maven.plugins</groupId>
        <artifactId>maven-install-plugin</artifactId>
        <version>3.2.0</version>
      </plugin>
    </plugins>
  </build>

  <profiles>
    <!-- The dev profile of cargo, and the quick tests. -->
    <profile>
      <id>dev</id>
      <activation>
        <property>
          <name>cargo.profile</name>
          <value>dev</value>
        </property>
      </activation>
      <properties>
        <cargo.profile>dev</cargo.profile>
        <cargo.output>${root}/target/debug</cargo.output>
        <groups>!slow</groups>
      </properties>
    </profile>
    <!-- The slow tests, with the programs that they start. -->
    <profile>
      <id>slow</id>
      <properties>
        <groups>slow</groups>
      </properties>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-compiler-plugin</artifactId>
            <executions>
              <execution>
                <id>default-testCompile</id>
                <configuration>
                  <compileSourceRoots>
                    <folder>${project.build.testSourceDirectory}</folder>
                    <folder>${root}/tests/conformance/drivers/java</folder>
                    <folder>${root}/examples/java</folder>
                  </compileSourceRoots>
                  <testExcludes>
                    <testExclude>spring-boot/**</testExclude>
                    <testExclude>testing/HelloTest.java</testExclude>
                  </testExcludes>
                </configuration>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
    <!-- Also builds the jars of the sources and of the documentation, which editors show. -->
    <profile>
      <id>docs</id>
      <build>
        <plugins>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-source-plugin</artifactId>
            <executions>
              <execution>
                <goals>
                  <goal>jar-no-fork</goal>
                </goals>
              </execution>
            </executions>
          </plugin>
          <plugin>
            <groupId>org.apache.maven.plugins</groupId>
            <artifactId>maven-javadoc-plugin</artifactId>
            <executions>
              <execution>
                <goals>
                  <goal>jar</goal>
                </goals>
              </execution>
            </executions>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
